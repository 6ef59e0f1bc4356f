package io.fairlead.clouddriver.optional.rollout;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import io.fairlead.clouddriver.core.commands.CommandResult;
import io.fairlead.clouddriver.core.commands.CommandScope;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * One run of Clouddriver's own operation on a group. It changes nothing: writes are recorded, and each returns the
 * supplied output or else its own input. During the run, {@link AgentJobExecutor} passes it the group's commands from
 * the same thread.
 */
final class OperationRun extends CommandScope {
  private final String group;
  private final Function<List<String>, CommandResult> reader;
  private final List<CommandResult> outputs;

  /** Each write, as the protocol's {@code Command}. */
  public final List<Map<String, Object>> writes = new ArrayList<>();
  public final Map<List<String>, CommandResult> reads = new HashMap<>();
  public boolean deploysManifests;
  /** The fields of the same names in the protocol's {@code Plan}. */
  public boolean disconnected, targetNotFound;
  /** The total length of the outputs of the reads and the inputs of the writes. */
  public long jsonLength;
  public Object result;
  public RuntimeException failure;

  public OperationRun(String group, Function<List<String>, CommandResult> reader, List<CommandResult> outputs) {
    this.group = group;
    this.reader = reader;
    this.outputs = outputs;
  }

  /** Returns the run on this thread if it is for the account, or null. */
  public static OperationRun currentFor(String account) {
    if (!(current() instanceof OperationRun)) {
      return null;
    }
    OperationRun run = (OperationRun) current();
    return run.handles(account) ? run : null;
  }

  @Override
  protected boolean handles(String account) {
    return group.equals(account);
  }

  /** Runs the operation with a task that receives its log. */
  public OperationRun run(Supplier<Object> operation, Task task) {
    Task previous = TaskRepository.threadLocalTask.get();
    enter();
    TaskRepository.threadLocalTask.set(task);
    try {
      result = operation.get();
    } catch (RuntimeException e) {
      failure = e;
    } finally {
      TaskRepository.threadLocalTask.set(previous);
      exit();
    }
    return this;
  }

  @Override
  public CommandResult handleCommand(List<String> arguments, byte[] stdin) {
    if (AgentJobExecutor.isReadOnly(arguments)) {
      CommandResult result = reader.apply(List.copyOf(arguments));
      disconnected |= result.killed;
      // An operation reads its target first. Clouddriver recognizes Kubernetes' reason in the same way.
      targetNotFound = result.error.contains("(NotFound)") && reads.values().stream().allMatch(read -> read.shared);
      reads.put(List.copyOf(arguments), result);
      jsonLength += result.output.length();
      return result;
    }
    String input = new String(stdin, StandardCharsets.UTF_8);
    jsonLength += stdin.length;
    deploysManifests |= !input.isEmpty();
    writes.add(Map.of("arguments", List.copyOf(arguments), "stdin", Base64.getEncoder().encodeToString(stdin)));
    return writes.size() <= outputs.size() ? outputs.get(writes.size() - 1) : new CommandResult(input, "", true);
  }
}
