package io.fairlead.clouddriver.core.commands;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.List;
import java.util.Map;

/**
 * Changes how the commands of one thread run. A part enters a scope around its own call into Clouddriver, so without
 * that part, no scope exists.
 */
public class CommandScope {
  private static final CommandScope NONE = new CommandScope();
  private static final ThreadLocal<CommandScope> CURRENT = ThreadLocal.withInitial(() -> NONE);

  protected CommandScope() {}

  /** Returns the scope of this thread. Outside any scope, the result changes nothing. */
  public static CommandScope current() {
    return CURRENT.get();
  }

  /** Makes this the scope of the thread until {@link #exit}. Scopes do not nest. */
  protected final void enter() {
    CURRENT.set(this);
  }

  protected final void exit() {
    CURRENT.remove();
  }

  /** Reports whether {@link #handleCommand} runs the commands of an account instead of the bridge. */
  protected boolean handles(String account) {
    return false;
  }

  protected CommandResult handleCommand(List<String> arguments, byte[] stdin) {
    throw new UnsupportedOperationException("this scope handles no commands");
  }

  /** Adds fields to the protocol's {@code ExecuteRequest} for a command. */
  protected void addToRequest(String account, List<String> arguments, Map<String, Object> request) {}

  /**
   * Receives the protocol's {@code Exit} of a command. It is a missing node if the bridge has rejected the command, or
   * has not responded.
   */
  protected void recordExit(String account, List<String> arguments, JsonNode exit, boolean wasRejected) {}
}
