package io.fairlead.clouddriver.optional.rollout;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import io.fairlead.clouddriver.core.base.Proxies;
import java.util.Objects;

/**
 * Joins consecutive lines of a task's log into one entry. Clouddriver logs five lines for each manifest, and each entry
 * costs a transaction, which would be most of the time of a replay.
 */
final class BufferedLog implements AutoCloseable {
  /** Clouddriver truncates an entry at 10,000 characters. */
  private static final int MAX_ENTRY_LENGTH = 4000;

  private final Task target;
  private String phase, lines = "";

  BufferedLog(Task target) {
    this.target = target;
  }

  /** Returns the task whose log is buffered. */
  Task task() {
    return Proxies.wrap(Task.class, (method, arguments) -> {
      if (!method.getName().equals("updateStatus")) {
        return method.invoke(target, arguments);
      }
      String line = String.valueOf(arguments[1]);
      if (!Objects.equals(phase, arguments[0]) || lines.length() + line.length() > MAX_ENTRY_LENGTH) {
        close();
      }
      phase = (String) arguments[0];
      lines = lines.isEmpty() ? line : lines + "\n" + line;
      return null;
    });
  }

  /** Writes the buffered lines. */
  @Override
  public void close() {
    String entry = lines;
    lines = "";
    if (!entry.isEmpty()) {
      target.updateStatus(phase, entry);
    }
  }
}
