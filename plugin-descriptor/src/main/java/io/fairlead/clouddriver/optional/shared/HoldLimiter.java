package io.fairlead.clouddriver.optional.shared;

import io.fairlead.clouddriver.core.base.BoundedMap;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Decides which of Orca's reads are held. A hold delays the response until the state changes, which saves Orca's sleep
 * between polls but occupies one of its workers.
 *
 * <p>A <i>wait</i> is one Orca task, identified by its execution ID. Each <i>poll</i> of a wait reads every pending
 * resource once, in sequence. These invariants protect Orca:
 *
 * <ul>
 *   <li>All regular holds of one poll end within one timeout, which is longer for a rollout that is about to end.
 *   <li>The number of concurrent holds is limited, and no read waits for a slot.
 *   <li>Only the first poll of a wait may use more than half of the slots, so long waits leave room for new stages.
 *   <li>Nothing is held during a burst of new waits, because Orca's workers then have other work.
 *   <li>No hold delays the response beyond the time at which a resource of the wait fails.
 * </ul>
 *
 * <p>A <i>final hold</i> keeps Orca from sleeping through a fail-after limit. Final holds have their own slots, because
 * a stage needs only one, and cannot wait for a regular slot.
 */
public final class HoldLimiter {
  /** A burst is more than MAX_NEW_WAITS_PER_SLOT new waits for each slot within BURST_PERIOD. */
  static final int MAX_NEW_WAITS_PER_SLOT = 10;
  static final Duration BURST_PERIOD = Duration.ofSeconds(5);
  /** How long a hold lasts beyond a fail-after limit, so that the bridge's last read sees the failure. */
  private static final long FAILURE_GRACE_NANOS = Duration.ofMillis(250).toNanos();

  /** The permission to hold one read. Closing the hold frees its slot. */
  public final class Hold implements AutoCloseable {
    private final boolean isFinal;
    private final long latestDeadline;
    private long deadline;

    private Hold(long deadline, long latestDeadline, boolean isFinal) {
      this.latestDeadline = latestDeadline;
      this.deadline = deadline;
      this.isFinal = isFinal;
    }

    /** Shortens the hold if it would last longer than the timeout. */
    public void limitTo(Duration timeout) {
      long now = nanoTime.getAsLong();
      deadline = now + Math.min(deadline - now, timeout.toNanos());
    }

    /** Extends the hold of a rollout by up to the given time, unless new stages may need its slot or Orca's worker. */
    public boolean tryExtend(Duration extension) {
      synchronized (HoldLimiter.this) {
        long now = nanoTime.getAsLong();
        deadline = now + Math.min(extension.toNanos(), latestDeadline - now);
        return remainingMillis() > 0 && activeHolds <= settings.maxConcurrent / 2 && !isBurst(now);
      }
    }

    /** Returns the time until the read must be answered, or zero. */
    public long remainingMillis() {
      return Math.max(0, (deadline - nanoTime.getAsLong()) / 1_000_000);
    }

    @Override
    public void close() {
      synchronized (HoldLimiter.this) {
        if (isFinal) {
          activeFinalHolds--;
        } else {
          activeHolds--;
        }
      }
    }
  }

  /** One poll of a wait. Polls are compared by identity. */
  private static final class Poll {
    final long deadline;
    final boolean first;

    Poll(long deadline, boolean first) {
      this.deadline = deadline;
      this.first = first;
    }
  }

  /** The resource of a wait that fails first, and the deadline for responding to Orca. */
  private static final class Failure {
    final String resource;
    final long deadline;

    Failure(String resource, long deadline) {
      this.resource = resource;
      this.deadline = deadline;
    }
  }

  private final HoldSettings settings;
  private final LongSupplier nanoTime;
  // The fields below are guarded by this.
  /** The current poll of each wait, by execution ID. */
  private final Map<String, Poll> currentPolls = new BoundedMap<>();
  /** The poll that last read each resource, by execution ID and resource. */
  private final Map<List<String>, Poll> lastReads = new BoundedMap<>();
  /** The start times of the most recent waits, oldest first. */
  private final Deque<Long> waitStarts = new ArrayDeque<>();
  /** The next failure of each wait, by execution ID. */
  private final Map<String, Failure> nextFailures = new BoundedMap<>();
  private int activeHolds;
  private int activeFinalHolds;

  public HoldLimiter(HoldSettings settings, LongSupplier nanoTime) {
    this.settings = settings;
    this.nanoTime = nanoTime;
  }

  /** Returns a limiter that grants no hold. */
  public static HoldLimiter disabled() {
    return new HoldLimiter(new HoldSettings(false, Duration.ZERO, Duration.ZERO, 0), System::nanoTime);
  }

  public boolean isEnabled() {
    return settings.enabled;
  }

  /** Returns a hold for the read of a pending resource or task, or null if the read must be answered immediately. */
  public synchronized Hold tryAcquire(String executionId, String resource) {
    if (!settings.enabled || executionId == null) {
      return null;
    }
    long now = nanoTime.getAsLong();
    Poll poll = recordRead(executionId, resource, now);
    int slots = poll.first ? settings.maxConcurrent : settings.maxConcurrent / 2;
    Failure failure = nextFailures.get(executionId);
    long remaining = Math.min(poll.deadline - now, failure == null ? Long.MAX_VALUE : failure.deadline - now);
    if (remaining <= 0 || activeHolds >= slots || isBurst(now)) {
      return null;
    }
    activeHolds++;
    // Deck shows a rollout only after Orca's first poll has ended.
    return new Hold(now + remaining, now + (poll.first ? remaining : settings.rolloutTimeout.toNanos()), false);
  }

  /**
   * Returns a hold that lasts until the resource fails, if it is the first of its wait to fail and will do so within
   * the window. Otherwise, it returns null.
   */
  public synchronized Hold tryAcquireFinal(String executionId, String resource, Duration window) {
    Failure failure = nextFailures.get(executionId);
    if (failure == null || !failure.resource.equals(resource)) {
      return null;
    }
    long now = nanoTime.getAsLong(), remaining = failure.deadline - now;
    if (remaining <= 0 || remaining > window.toNanos() + FAILURE_GRACE_NANOS
        || activeFinalHolds >= settings.maxConcurrent || isBurst(now)) {
      return null;
    }
    activeFinalHolds++;
    return new Hold(failure.deadline, failure.deadline, true);
  }

  /** Records when a resource fails: zero if it has failed, or null if no fail-after limit is running. */
  public synchronized void recordFailureTime(String executionId, String resource, Duration failsIn) {
    if (!settings.enabled || executionId == null) {
      return;
    }
    nextFailures.computeIfPresent(executionId, (id, failure) -> failure.resource.equals(resource) ? null : failure);
    if (failsIn != null) {
      long deadline = nanoTime.getAsLong() + (failsIn.isZero() ? 0 : failsIn.toNanos() + FAILURE_GRACE_NANOS);
      nextFailures.merge(executionId, new Failure(resource, deadline), (a, b) -> a.deadline - b.deadline <= 0 ? a : b);
    }
  }

  /**
   * Returns the poll that a read belongs to. A new poll begins when a resource is read again. A pause between reads is
   * no evidence of a new poll, because another Clouddriver replica may have held a read during the pause.
   */
  private Poll recordRead(String executionId, String resource, long now) {
    List<String> key = List.of(executionId, resource);
    Poll poll = currentPolls.get(executionId);
    if (poll == null) {
      waitStarts.addLast(now);
      if (waitStarts.size() > maxNewWaits() + 1) {
        waitStarts.removeFirst();
      }
    }
    if (poll == null || lastReads.get(key) == poll) {
      poll = new Poll(now + settings.timeout.toNanos(), poll == null);
      currentPolls.put(executionId, poll);
    }
    lastReads.put(key, poll);
    return poll;
  }

  private boolean isBurst(long now) {
    return waitStarts.size() > maxNewWaits() && now - waitStarts.getFirst() < BURST_PERIOD.toNanos();
  }

  private int maxNewWaits() {
    return MAX_NEW_WAITS_PER_SLOT * settings.maxConcurrent;
  }
}
