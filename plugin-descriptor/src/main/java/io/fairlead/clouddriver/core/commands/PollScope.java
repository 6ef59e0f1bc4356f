package io.fairlead.clouddriver.core.commands;

/**
 * Marks the thread on which a caching agent polls an agent account. Clouddriver evicts everything that a poll did not
 * return, so {@link AgentJobExecutor} throws if a command of that thread fails. The scope keeps that failure, because a
 * caching agent can catch it and return the resources of its other commands.
 */
public final class PollScope implements AutoCloseable {
  private static final ThreadLocal<PollScope> CURRENT = new ThreadLocal<>();

  private RuntimeException failure;

  private PollScope() {}

  /** Marks this thread until the scope is closed. */
  public static PollScope enter() {
    PollScope scope = new PollScope();
    CURRENT.set(scope);
    return scope;
  }

  static boolean isActive() {
    return CURRENT.get() != null;
  }

  /** Records a failure in this thread's scope, and returns the failure. */
  static RuntimeException fail(RuntimeException failure) {
    CURRENT.get().failure = failure;
    return failure;
  }

  /** Throws if a command has failed. */
  public void requireComplete() {
    if (failure != null) {
      throw failure;
    }
  }

  @Override
  public void close() {
    CURRENT.remove();
  }
}
