package io.fairlead.clouddriver.core.commands;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.base.DisplayText;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Adds the warnings of successful commands to the current task's log. Clouddriver itself discards them. */
public final class TaskWarnings {
  private static final Logger log = LoggerFactory.getLogger(TaskWarnings.class);
  public static final String PREFIX = "Warning: ";
  /** Limits are needed because the whole task is saved on every update. */
  private static final int MAX_WARNINGS = 10;
  private static final int MAX_WARNING_LENGTH = 1000;

  private TaskWarnings() {}

  /** Adds the warnings in a command's standard error to the log of this thread's task. */
  public static void addToTaskLog(String stderr) {
    Task task = TaskRepository.threadLocalTask.get();
    if (task == null || !stderr.contains(PREFIX)) {
      return; // Caching and Clouddriver's internal requests run without a task.
    }
    try {
      addToTaskLog(task, stderr);
    } catch (RuntimeException e) {
      // The task store is unavailable. The cluster has been changed, so the operation must not fail. Warnings can quote
      // a Secret, and the exception can quote the warnings, so log neither.
      log.warn("Fairlead: failed to add command warnings to the task log: {}", e.getClass().getName());
    }
  }

  private static void addToTaskLog(Task task, String stderr) {
    String phase = task.getStatus().getPhase();
    stderr.lines()
        .filter(line -> line.startsWith(PREFIX))
        .limit(MAX_WARNINGS)
        .map(DisplayText::disableExpressions)
        .forEach(line -> task.updateStatus(phase,
            line.length() > MAX_WARNING_LENGTH ? line.substring(0, MAX_WARNING_LENGTH) + "…" : line));
  }
}
