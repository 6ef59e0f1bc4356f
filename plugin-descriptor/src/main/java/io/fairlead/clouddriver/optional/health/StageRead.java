package io.fairlead.clouddriver.optional.health;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.base.Subclasses;
import io.fairlead.clouddriver.core.commands.CommandScope;
import java.util.List;
import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.ResponseStatus;

/**
 * Makes Orca repeat a read that has found no agent or no bridge, instead of failing its stage. The read itself must not
 * wait, because it occupies a request thread in Clouddriver and a worker in Orca.
 */
final class StageRead extends CommandScope {
  /** Orca runs any task again after this status. */
  @ResponseStatus(HttpStatus.SERVICE_UNAVAILABLE)
  static final class RepeatableReadException extends RuntimeException {
    private static final long serialVersionUID = 1;

    RepeatableReadException(String cause) {
      super(cause + ", but is expected back; retry the request");
    }
  }

  /** Apart from 404, which would mean that the resource is gone, this is the only status that Orca does not retry. */
  @ResponseStatus(HttpStatus.BAD_REQUEST)
  static final class FailedReadException extends RuntimeException {
    private static final long serialVersionUID = 1;

    FailedReadException(String message) {
      super(message + "; run \"fairlead status\"");
    }
  }

  /** The protocol's {@code Exit} of the last command, or null if no command was sent to the bridge. */
  private volatile JsonNode lastExit;
  private volatile boolean wasRejected;

  /** Returns the read of this thread, or else one that nobody evaluates. */
  static StageRead ofThread() {
    return current() instanceof StageRead ? (StageRead) current() : new StageRead();
  }

  /** Runs a method of a controller. Some of those methods turn a failed command into an empty result. */
  static Object runRepeatable(RepeatedReads repeatedReads, Subclasses.Original original) throws Throwable {
    StageRead read = new StageRead();
    Object result;
    try {
      result = read.run(original);
    } catch (RuntimeException e) {
      read.requestRepetition(repeatedReads);
      throw e;
    }
    read.requestRepetition(repeatedReads);
    if (result == null && read.lacksClusterResponse()) { // Orca would report that the resource does not exist.
      throw new FailedReadException("the account's cluster cannot be read");
    }
    return result;
  }

  /** Throws an exception if the read has found no agent or no bridge, and either may return soon. */
  private void requestRepetition(RepeatedReads repeatedReads) {
    if (lastExit == null) {
      return;
    }
    String task = RequestContext.executionId();
    boolean lacksBridge = lastExit.isMissingNode() && !wasRejected;
    if (!lacksBridge && !lastExit.path("agentExpected").asBoolean()) {
      repeatedReads.finish(task);
      return;
    }
    String cause = lacksBridge ? "the Fairlead bridge does not respond" : "the account's agent is not connected";
    String limit = repeatedReads.admit(task, lacksBridge);
    throw limit == null ? new RepeatableReadException(cause) : new FailedReadException(cause + ", and " + limit);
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
  protected void recordExit(String account, List<String> arguments, JsonNode exit, boolean wasRejected) {
    this.wasRejected = wasRejected;
    lastExit = exit;
  }

  /** Reports whether the last command has failed in the bridge or the agent. */
  private boolean lacksClusterResponse() {
    return lastExit != null && (lastExit.isMissingNode() || lastExit.path("killed").asBoolean());
  }
}
