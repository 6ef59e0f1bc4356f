package io.fairlead.clouddriver.optional.health;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import io.fairlead.clouddriver.core.commands.CommandScope;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.function.LongSupplier;

/**
 * Attaches the protocol's {@code HealthCheck} to the command with which Clouddriver reads one resource, and receives
 * the result. {@link AgentJobExecutor} finds the check through the thread that runs the read.
 */
final class HealthCheck extends CommandScope {
  private final String account;
  private final LongSupplier holdMillis;
  private final StageRead stageRead;
  /** The arguments of the checked command, or null if the read has not run such a command. */
  private List<String> command;
  private JsonNode health = MissingNode.getInstance();

  /**
   * {@code holdMillis} returns how long the bridge may still delay its response. {@code stageRead} is the scope that
   * this check replaces.
   */
  HealthCheck(String account, LongSupplier holdMillis, StageRead stageRead) {
    this.stageRead = stageRead;
    this.account = account;
    this.holdMillis = holdMillis;
  }

  /** Runs one of Clouddriver's reads with this check. */
  public Object run(Callable<?> read) throws Exception {
    enter();
    try {
      return read.call();
    } finally {
      exit();
    }
  }

  /** A check applies to the first command that gets one resource by name, and to Clouddriver's retries of it. */
  @Override
  protected void addToRequest(String commandAccount, List<String> arguments, Map<String, Object> request) {
    boolean isCandidate = account.equals(commandAccount) && isGetByName(arguments);
    if (command == null && isCandidate) {
      command = List.copyOf(arguments);
    }
    if (appliesTo(commandAccount, arguments)) {
      request.put("healthCheck", Map.of("holdMs", holdMillis.getAsLong()));
    }
  }

  @Override
  protected void recordExit(String commandAccount, List<String> arguments, JsonNode exit, boolean wasRejected) {
    stageRead.recordExit(commandAccount, arguments, exit, wasRejected);
    if (appliesTo(commandAccount, arguments)) {
      health = exit.path("health");
    }
  }

  private boolean appliesTo(String commandAccount, List<String> arguments) {
    return account.equals(commandAccount) && arguments.equals(command);
  }

  private static boolean isGetByName(List<String> arguments) {
    int n = arguments.size();
    return n >= 3 && "get".equals(arguments.get(n - 3)) && !arguments.get(n - 1).startsWith("-");
  }

  /** Returns the protocol's {@code Health}, or a missing node if the bridge has nothing to add. */
  public JsonNode health() {
    return health;
  }

  /** Reports whether the read ran a command that gets one resource. */
  public boolean hasCommand() {
    return command != null;
  }

  /** Returns the kind and name of the resource, such as "deployment web". The check must have a command. */
  public String resourceName() {
    return String.join(" ", command.subList(command.size() - 2, command.size()));
  }

  /** Returns a key that identifies the resource among all accounts and namespaces. */
  public String resourceKey() {
    return account + " " + command;
  }
}
