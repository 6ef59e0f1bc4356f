package io.fairlead.clouddriver.optional.rollout;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import io.fairlead.clouddriver.core.base.DisplayText;
import io.fairlead.clouddriver.core.commands.TaskWarnings;
import java.time.Duration;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Writes the task log of a rollout, and limits its size, because Orca stores the log with the execution. */
final class RolloutLog {
  /** The phase of the entries that the Deck plugin shows as warnings. */
  static final String WARNING_PHASE = "FAIRLEAD_WARNING";
  /** The phase of the entry that tells every Clouddriver replica that the rollout may end at any moment. */
  static final String FINISHING_PHASE = "FAIRLEAD_FINISHING";
  /** The limit for the progress entries, and separately for the warnings, in characters. */
  static final int MAX_LENGTH = 16_000;
  private static final int MAX_ENTRY_LENGTH = 2000, MAX_HEARTBEAT_LENGTH = 100;
  /** A full log still gets a short entry at this interval, to show that the rollout is still running. */
  private static final Duration HEARTBEAT_INTERVAL = Duration.ofMinutes(3);
  private static final Logger log = LoggerFactory.getLogger(RolloutLog.class);

  private final Task task;
  private final LongSupplier nanoTime;
  private int progressLength, warningLength;
  private long lastEntryAt;
  private boolean isMarkedFinishing;

  RolloutLog(Task task, LongSupplier nanoTime) {
    this.task = task;
    this.nanoTime = nanoTime;
  }

  /** Adds a progress line or a warning. */
  void add(String line) {
    if (!line.startsWith(TaskWarnings.PREFIX)) {
      addProgress(GroupOperation.PHASE, line);
    } else if (warningLength < MAX_LENGTH) {
      warningLength += write(WARNING_PHASE, line, MAX_ENTRY_LENGTH);
      if (warningLength >= MAX_LENGTH) {
        write(WARNING_PHASE, TaskWarnings.PREFIX + "further warnings are omitted", MAX_ENTRY_LENGTH);
      }
    }
  }

  /** Adds the warnings in a command's standard error. */
  void addWarnings(String stderr) {
    stderr.lines().filter(line -> line.startsWith(TaskWarnings.PREFIX)).forEach(this::add);
  }

  void markFinishing(String group) {
    if (!isMarkedFinishing) {
      isMarkedFinishing = true;
      write(FINISHING_PHASE, "group " + group + ": the stage ends when all clusters are healthy", MAX_ENTRY_LENGTH);
    }
  }

  static boolean isFinishing(Task task) {
    return task.getHistory().stream().anyMatch(entry -> FINISHING_PHASE.equals(entry.getPhase()));
  }

  void addProgress(String phase, String line) {
    if (progressLength < MAX_LENGTH) {
      progressLength += write(phase, line, MAX_ENTRY_LENGTH);
    } else if (nanoTime.getAsLong() - lastEntryAt >= HEARTBEAT_INTERVAL.toNanos()) {
      write(phase, line, MAX_HEARTBEAT_LENGTH);
    }
  }

  /** Writes an entry, and returns its length. */
  private int write(String phase, String line, int maxLength) {
    String entry = DisplayText.disableExpressions(line.codePointCount(0, line.length()) > maxLength
        ? line.substring(0, line.offsetByCodePoints(0, maxLength)) + "…" : line);
    lastEntryAt = nanoTime.getAsLong();
    try {
      task.updateStatus(phase, entry);
    } catch (RuntimeException e) {
      // The task database is unavailable, and the rollout continues. The line can quote a Secret, so do not log it.
      log.warn("Fairlead: failed to add rollout progress to the task log: {}", e.getClass().getName());
    }
    return entry.length();
  }
}
