package io.fairlead.clouddriver.execute;

/**
 * Marks the thread on which a caching agent polls an agent account. Clouddriver evicts everything that a poll did not
 * return, so {@link AgentJobExecutor} throws if a command of that thread fails.
 */
public final class PollScope {
  private static final ThreadLocal<Boolean> ACTIVE = ThreadLocal.withInitial(() -> false);

  private PollScope() {}

  /** Marks this thread until {@link #leave} is called. */
  public static void enter() {
    ACTIVE.set(true);
  }

  public static void leave() {
    ACTIVE.remove();
  }

  static boolean isActive() {
    return ACTIVE.get();
  }
}
