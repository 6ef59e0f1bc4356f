package io.fairlead.clouddriver.core.accounts;

import io.fairlead.clouddriver.core.base.Reflection;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Ends the polls that Clouddriver's scheduler has lost, so that it polls an account again after a return.
 *
 * <p>The SQL scheduler and the default Redis scheduler lock the caching agents that are due, mark them as active, and
 * only then look them up. A caching agent that is removed in between never runs, so nothing releases its lock or its
 * mark. Both block a later caching agent with the same name, and the mark counts as one of the concurrent polls.
 */
final class LostPolls {
  /** How long the start or the end of a poll may take in a busy scheduler. */
  static final Duration IDLE_TIMEOUT = Duration.ofSeconds(10);
  private static final Logger log = LoggerFactory.getLogger(LostPolls.class);

  private final Predicate<String> isRunning;
  private final Predicate<String> isKubernetesAccount;
  /** When each mark without a running poll was first seen. Each poll has a new mark. */
  private Map<Map.Entry<String, Object>, Long> idleSince = Map.of();

  LostPolls(Predicate<String> isRunning, Predicate<String> isKubernetesAccount) {
    this.isRunning = isRunning;
    this.isKubernetesAccount = isKubernetesAccount;
  }

  /** Only logs a failure, because the bridge reports an account that is not polled. now is from System.nanoTime. */
  void clear(Object scheduler, long now) {
    try {
      Map<Map.Entry<String, Object>, Long> stillIdle = new HashMap<>();
      for (Map.Entry<String, Object> mark : new HashMap<>(readMap(scheduler, "activeAgents")).entrySet()) {
        String name = mark.getKey();
        if (isRunning.test(name) || !isKubernetesAccount.test(PollTracker.accountOf(name))) {
          continue;
        }
        long since = idleSince.getOrDefault(mark, now);
        boolean isRemoved = !readMap(scheduler, "agents").containsKey(name);
        if (isRemoved || now - since >= IDLE_TIMEOUT.toNanos()) {
          endPoll(scheduler, name);
        } else {
          stillIdle.put(mark, since);
        }
      }
      idleSince = stillIdle;
    } catch (ReflectiveOperationException | RuntimeException e) {
      log.warn("Fairlead: failed to clear the lost polls in Clouddriver's scheduler", e);
    }
  }

  /** Releases the lock and the mark, and makes the next poll due immediately. */
  private static void endPoll(Object scheduler, String name) throws ReflectiveOperationException {
    Method agentCompleted = scheduler.getClass().getDeclaredMethod("agentCompleted", String.class, long.class);
    agentCompleted.setAccessible(true);
    agentCompleted.invoke(scheduler, name, 0L);
    log.info("Fairlead: cleared a lost poll of caching agent {}", name);
  }

  @SuppressWarnings("unchecked")
  private static Map<String, Object> readMap(Object scheduler, String field) {
    return (Map<String, Object>) Reflection.readField(scheduler, field);
  }
}
