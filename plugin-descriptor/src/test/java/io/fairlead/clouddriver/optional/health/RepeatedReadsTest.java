package io.fairlead.clouddriver.optional.health;

import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class RepeatedReadsTest {
  private long now;
  private final RepeatedReads reads = new RepeatedReads(() -> now);

  /** Returns the result of a task's second read. */
  private String readTwice(String task, Duration delay) {
    assertNull(reads.admit(task, false));
    now += delay.toNanos();
    return reads.admit(task, false);
  }

  private String retryInWorker(String task) {
    return readTwice(task, Duration.ofMillis(200));
  }

  private void fillSlots() {
    for (int i = 0; i < RepeatedReads.MAX_SLEEPING_TASKS; i++) {
      assertNull(retryInWorker("sleeping-" + i));
    }
  }

  @Test
  void limitsOnlyTheTasksThatSleepInAWorker() {
    fillSlots();
    assertNotNull(retryInWorker("late"));
    assertNull(readTwice("polling", Duration.ofSeconds(5)));
    assertNull(retryInWorker("sleeping-0"));
  }

  @Test
  void freesTheSlotOfAFinishedTask() {
    fillSlots();
    reads.finish("sleeping-0");
    assertNull(retryInWorker("late"));
  }

  @Test
  void freesTheSlotOfATaskThatNoLongerReads() {
    fillSlots();
    now += RepeatedReads.TASK_TTL.toNanos();
    assertNull(retryInWorker("late"));
  }

  @Test
  void countsTheWaitForABridgeFromItsLastResponse() {
    long step = Duration.ofMinutes(1).toNanos();
    for (int i = 0; i < 4; i++, now += step) {
      assertNull(reads.admit("task", false));
    }
    for (int i = 0; i < 2; i++, now += step) {
      assertNull(reads.admit("task", true));
    }
    assertNotNull(reads.admit("task", true));
  }
}
