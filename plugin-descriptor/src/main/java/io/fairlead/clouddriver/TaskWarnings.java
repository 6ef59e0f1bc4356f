package io.fairlead.clouddriver;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Puts the warnings of commands that succeeded into the log of the task that gave them. Clouddriver itself drops them. */
final class TaskWarnings {
  private static final Logger log = LoggerFactory.getLogger(TaskWarnings.class);
  private static final String PREFIX = "Warning: ";
  /** Deck shows each line whole, and a task is stored whole at each of its steps. */
  private static final int MAX_WARNINGS = 10;
  private static final int MAX_WARNING_LENGTH = 1000;

  private TaskWarnings() {}

  /** said is what a command wrote on standard error. */
  static void addToTaskLog(String stderr) {
    Task task = TaskRepository.threadLocalTask.get();
    if (task == null || !stderr.contains(PREFIX)) {
      return; // nobody's task: caching, or a question of Clouddriver's own
    }
    try {
      addToTaskLog(task, stderr);
    } catch (RuntimeException e) {
      // The task's store is away. The cluster was changed, and the operation must not count as failed for that.
      // Warnings can quote a Secret, and the exception can quote the warnings, so neither is logged.
      log.warn("Fairlead: failed to add command warnings to the task log: {}", e.getClass().getName());
    }
  }

  private static void addToTaskLog(Task task, String stderr) {
    String phase = task.getStatus().getPhase();
    stderr.lines()
        .filter(line -> line.startsWith(PREFIX))
        .limit(MAX_WARNINGS)
        .forEach(line -> task.updateStatus(phase, line.length() > MAX_WARNING_LENGTH ? line.substring(0, MAX_WARNING_LENGTH) + "…" : line));
  }
}
