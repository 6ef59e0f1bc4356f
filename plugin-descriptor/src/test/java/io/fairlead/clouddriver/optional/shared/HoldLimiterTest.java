package io.fairlead.clouddriver.optional.shared;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.fairlead.clouddriver.core.base.BoundedMap;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class HoldLimiterTest {
  final AtomicLong now = new AtomicLong();
  final HoldLimiter limiter =
        new HoldLimiter(new HoldSettings(true, Duration.ofSeconds(5), Duration.ofSeconds(30), 4), now::get);

  void advanceSeconds(int seconds) {
    now.addAndGet(Duration.ofSeconds(seconds).toNanos());
  }

  /** Returns how long a read may be held, or 0, and frees its slot. */
  long grantedMillis(String executionId, String resource) {
    try (HoldLimiter.Hold hold = limiter.tryAcquire(executionId, resource)) {
      return hold == null ? 0 : hold.remainingMillis();
    }
  }

  @Test
  void holdsNothingIfDisabledOrWithoutExecutionId() {
    assertNull(limiter.tryAcquire(null, "a"));
    assertNull(new HoldLimiter(new HoldSettings(false, Duration.ofSeconds(5), Duration.ZERO, 4), now::get)
        .tryAcquire("e", "a"));
  }

  @Test
  void grantsFinalHoldsFromTheirOwnSlots() {
    Duration window = Duration.ofSeconds(4);
    List<HoldLimiter.Hold> finalHolds = new ArrayList<>();
    for (int i = 0; i < 5; i++) {
      assertEquals(i < 4, limiter.tryAcquire("regular" + i, "a") != null);
    }
    for (int i = 0; i < 5; i++) {
      limiter.recordFailureTime("e" + i, "a", Duration.ofSeconds(3));
      finalHolds.add(limiter.tryAcquireFinal("e" + i, "a", window));
    }
    assertEquals(3250, finalHolds.get(3).remainingMillis());
    assertNull(finalHolds.get(4));
    finalHolds.get(0).close();
    assertNull(limiter.tryAcquire("regular5", "a"));
    assertNull(limiter.tryAcquireFinal("e4", "b", window), "another resource fails first");
    assertNull(limiter.tryAcquireFinal("e4", "a", Duration.ofSeconds(2)), "the next poll comes soon enough");
    assertNotNull(limiter.tryAcquireFinal("e4", "a", window));
  }

  @Test
  void endsHoldsWhenAnyResourceOfTheWaitFails() {
    limiter.recordFailureTime("e", "b", Duration.ofSeconds(2));
    limiter.recordFailureTime("e", "c", Duration.ofSeconds(3));
    limiter.recordFailureTime("e", "a", null);
    assertEquals(2250, grantedMillis("e", "a"));
    limiter.recordFailureTime("e", "b", null); // The cause has disappeared.
    assertEquals(5000, grantedMillis("e", "a"));
    limiter.recordFailureTime("e", "b", Duration.ZERO);
    assertEquals(0, grantedMillis("e", "c"));
    assertEquals(5000, grantedMillis("other", "c"));
  }

  @Test
  void sharesOneTimeoutAmongTheReadsOfAPoll() {
    assertEquals(5000, grantedMillis("e", "a"));
    advanceSeconds(2);
    assertEquals(3000, grantedMillis("e", "b"));
    advanceSeconds(3);
    assertEquals(0, grantedMillis("e", "c"));
    advanceSeconds(5); // Another replica holds a read of the same poll.
    assertEquals(0, grantedMillis("e", "d"));
    assertEquals(5000, grantedMillis("other", "d"));
    advanceSeconds(5);
    assertEquals(5000, grantedMillis("e", "c"), "the next poll starts with the first resource that is still pending");
    advanceSeconds(5);
    assertEquals(0, grantedMillis("e", "d"));
  }

  @Test
  void limitsConcurrentHolds() {
    List<HoldLimiter.Hold> holds = new ArrayList<>();
    for (int i = 0; i < 4; i++) {
      holds.add(limiter.tryAcquire("e" + i, "a"));
    }
    assertFalse(holds.contains(null));
    assertEquals(0, grantedMillis("fifth", "a"));
    holds.get(0).close();
    assertEquals(5000, grantedMillis("sixth", "a"));
  }

  @Test
  void reservesHalfOfTheSlotsForFirstPolls() {
    List<String> longWaits = List.of("e1", "e2", "e3");
    longWaits.forEach(id -> assertEquals(5000, grantedMillis(id, "a")));
    advanceSeconds(10);
    assertNotNull(limiter.tryAcquire("e1", "a"));
    assertNotNull(limiter.tryAcquire("e2", "a"));
    assertNull(limiter.tryAcquire("e3", "a"));
    assertNotNull(limiter.tryAcquire("new1", "a"));
    assertNotNull(limiter.tryAcquire("new2", "a"));
  }

  @Test
  void holdsNothingDuringABurst() {
    for (int i = 0; i < 200; i++) {
      assertEquals(i < 4 * HoldLimiter.MAX_NEW_WAITS_PER_SLOT ? 5000 : 0, grantedMillis("e" + i, "a"), "wait " + i);
    }
    now.addAndGet(HoldLimiter.BURST_PERIOD.toNanos());
    assertEquals(5000, grantedMillis("later", "a"));
  }

  @Test
  void evictsTheLeastRecentlyUsedState() {
    Map<Integer, Integer> map = new BoundedMap<>();
    for (int i = 0; i <= BoundedMap.MAX_ENTRIES; i++) {
      map.put(i, i);
      assertEquals(0, map.get(0));
    }
    assertEquals(BoundedMap.MAX_ENTRIES, map.size());
    assertFalse(map.containsKey(1));
  }

  @Test
  void extendsAFirstPollOnlyToItsTimeoutAndWhileHalfOfTheSlotsAreFree() {
    HoldLimiter.Hold hold = limiter.tryAcquire("first", "task");
    limiter.tryAcquire("second", "task");
    assertTrue(hold.tryExtend(Duration.ofMinutes(1)));
    assertEquals(5000, hold.remainingMillis());
    limiter.tryAcquire("third", "task");
    assertFalse(hold.tryExtend(Duration.ofMinutes(1)));
  }
}
