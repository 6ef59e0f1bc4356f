package io.fairlead.clouddriver.optional.health;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.base.Subclasses;
import io.fairlead.clouddriver.core.commands.CommandScope;
import java.util.List;
import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.ResponseStatus;

/**
 * Makes Orca repeat a read that has found no agent, instead of failing its stage. The read itself must not wait,
 * because it occupies a request thread in Clouddriver and a worker in Orca.
 */
final class StageRead extends CommandScope {
  /** Orca runs any task again after this status. */
  @ResponseStatus(HttpStatus.SERVICE_UNAVAILABLE)
  static final class AgentExpectedException extends RuntimeException {
    private static final long serialVersionUID = 1;

    AgentExpectedException() {
      super("the account's agent is not connected, but is expected back; retry the request");
    }
  }

  /** The protocol's {@code Exit} of the last command, or null if no command was sent to the bridge. */
  private volatile JsonNode lastExit;

  /** Returns the read of this thread, or else one that nobody evaluates. */
  static StageRead ofThread() {
    return current() instanceof StageRead ? (StageRead) current() : new StageRead();
  }

  /** Runs a method of a controller. Some of those methods turn a failed command into an empty result. */
  static Object retryWhileAgentIsExpected(Object[] arguments, Subclasses.Original original) throws Throwable {
    StageRead read = new StageRead();
    try {
      Object result = read.run(original);
      if (!read.isAgentExpected()) {
        return result;
      }
    } catch (RuntimeException e) {
      if (!read.isAgentExpected()) {
        throw e;
      }
    }
    throw new AgentExpectedException();
  }

  /**
   * Runs JobController.collectJob, whose arguments are the application, the account, the namespace and the name. Like
   * a Deploy stage, a Run Job stage waits until its own timeout. Any error would make Orca sleep in its worker.
   */
  static Object collectJob(Object[] arguments, Subclasses.Original original) throws Throwable {
    StageRead read = new StageRead();
    try {
      return read.run(original);
    } catch (RuntimeException e) {
      if (!read.lacksClusterResponse()) {
        throw e;
      }
      return new UnknownJobStatus((String) arguments[1], (String) arguments[2], (String) arguments[3], e.getMessage());
    }
  }

  /** Runs the read, and records its commands only if Orca has sent it. */
  private Object run(Subclasses.Original original) throws Throwable {
    if (RequestContext.executionId() == null) {
      return original.proceed();
    }
    enter();
    try {
      return original.proceed();
    } finally {
      exit();
    }
  }

  @Override
  protected void recordExit(String account, List<String> arguments, JsonNode exit) {
    lastExit = exit;
  }

  private boolean isAgentExpected() {
    return lastExit != null && lastExit.path("agentExpected").asBoolean();
  }

  /** Reports whether the last command has failed in the bridge or the agent. */
  private boolean lacksClusterResponse() {
    return lastExit != null && (lastExit.isMissingNode() || lastExit.path("killed").asBoolean());
  }
}
