package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.data.task.DefaultTask;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class RolloutLogTest {
  private final Task task = new DefaultTask("1");
  private final AtomicLong now = new AtomicLong();
  private final RolloutLog log = new RolloutLog(task, now::get);

  @Test
  void staysSmallButNeverIdleDuringALongRollout() {
    for (int minute = 0; minute < 240; minute += 4) {
      int before = task.getHistory().size();
      for (int i = 0; i < 48; i++) {
        now.addAndGet(Duration.ofSeconds(5).toNanos());
        log.add("wave 1 of 2 ".repeat(20));
      }
      assertTrue(task.getHistory().size() > before, "no entry in the four minutes after minute " + minute);
    }
    assertTrue(length() < 2 * RolloutLog.MAX_LENGTH, "length " + length());
    log.addWarnings("configured\nWarning: ${deprecated}\n");
    assertEquals(RolloutLog.WARNING_PHASE, task.getStatus().getPhase());
    assertEquals("Warning: $ {deprecated}", task.getStatus().getStatus());
  }

  @Test
  void reportsOmittedWarnings() {
    log.addWarnings(("Warning: " + "x".repeat(50_000) + "\n").repeat(100));
    assertTrue(length() < 2 * RolloutLog.MAX_LENGTH, "length " + length());
    assertEquals("Warning: further warnings are omitted", task.getStatus().getStatus());
  }

  private int length() {
    return task.getHistory().stream().mapToInt(entry -> entry.getStatus().length()).sum();
  }
}
