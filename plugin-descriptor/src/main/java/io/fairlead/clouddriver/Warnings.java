package io.fairlead.clouddriver;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Puts the warnings of commands that succeeded into the log of the task that gave them. Clouddriver itself drops them. */
final class Warnings {
  private static final Logger log = LoggerFactory.getLogger(Warnings.class);
  private static final String BEGIN = "Warning: ";
  /** Deck shows each line whole, and a task is stored whole at each of its steps. */
  private static final int MOST = 10;
  private static final int LONGEST = 1000;

  private Warnings() {}

  /** said is what a command wrote on standard error. */
  static void tell(String said) {
    Task task = TaskRepository.threadLocalTask.get();
    if (task == null || !said.contains(BEGIN)) {
      return; // nobody's task: caching, or a question of Clouddriver's own
    }
    try {
      tell(task, said);
    } catch (RuntimeException e) {
      // The task's store is away. The cluster was changed, and the operation must not count as failed for that.
      // Warnings can quote a Secret, and the exception can quote the warnings, so neither is logged.
      log.warn("Fairlead: failed to add command warnings to the task log: {}", e.getClass().getName());
    }
  }

  private static void tell(Task task, String said) {
    String phase = task.getStatus().getPhase();
    said.lines()
        .filter(line -> line.startsWith(BEGIN))
        .limit(MOST)
        .forEach(line -> task.updateStatus(phase, line.length() > LONGEST ? line.substring(0, LONGEST) + "…" : line));
  }
}
