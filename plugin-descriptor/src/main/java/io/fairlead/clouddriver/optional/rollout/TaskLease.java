package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.data.task.Status;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * This process's right to run the task of a rollout. A process that has lost the lease must neither call the bridge for
 * the rollout nor write to the task. If the bridge has not confirmed the lease recently, the task's log decides,
 * because a new holder writes to that log first.
 */
final class TaskLease {
  enum State { HELD, RELEASED, FINISHED, LOST }

  /** The phase of the entry with which each new holder begins. */
  static final String RESUME_PHASE = "FAIRLEAD_RESUME";
  /** How long a confirmation counts. The bridge gives the lease to another process after 12 s. */
  private static final Duration CONFIRMATION_TTL = Duration.ofSeconds(8);
  private static final Duration SAVE_TIMEOUT = Duration.ofSeconds(15);
  private static final Set<String> COMPLETING_METHODS = Set.of("complete", "fail");
  private static final Set<String> PROGRESS_PHASES =
      Set.of(GroupOperation.PHASE, GroupOperation.START_PHASE, RolloutLog.WARNING_PHASE, RolloutLog.FINISHING_PHASE);

  private final BridgeClient bridge;
  private final String holder;
  volatile State state = State.HELD;
  /** The bridge has a checkpoint, so the task continues after a release. */
  volatile boolean isResumable;
  private volatile long confirmedUntil = System.nanoTime();
  private TaskRepository repository;
  private Task task;
  private String resumeEntry;
  private byte[] savedCheckpoint;
  private boolean hasEarlierResults, hasFailedWrite;

  TaskLease(BridgeClient bridge, String holder) {
    this.bridge = bridge;
    this.holder = holder;
  }

  /** Returns the task, or null if the lease has none yet. */
  Task task() {
    return task;
  }

  /** Attaches a task. Returns a proxy that ignores writes once the lease is lost. */
  Task attach(Task task, TaskRepository repository) {
    this.task = task;
    this.repository = repository;
    return Proxies.wrap(Task.class, this::callTask);
  }

  /** Records in a task's log that this process continues the task. Returns how many processes did so before. */
  int takeOver(Task task) {
    int earlier = resumeEntries(task).size();
    this.task = task;
    hasEarlierResults = hasOutputs(task.getResultObjects());
    resumeEntry = "resuming the rollout, because its Clouddriver stopped or was disconnected (lease "
        + UUID.randomUUID().toString().substring(0, 8) + ")";
    task.updateStatus(RESUME_PHASE, resumeEntry);
    ClouddriverOperations.takeOwnership(task, GroupOperation.PHASE);
    return earlier;
  }

  private static boolean hasOutputs(List<?> results) {
    return results.stream().anyMatch(r -> !(r instanceof Map && "EXCEPTION".equals(((Map<?, ?>) r).get("type"))));
  }

  private static List<String> resumeEntries(Task task) {
    return task.getHistory().stream().filter(entry -> RESUME_PHASE.equals(entry.getPhase())).map(Status::getStatus)
        .collect(Collectors.toList());
  }

  /** Records that the bridge confirmed the lease in response to a request from the given time, in nanoseconds. */
  void confirm(long sentAt) {
    confirmedUntil = sentAt + CONFIRMATION_TTL.toNanos();
  }

  /** Reports whether this process must leave the task to another one. Throws if that is unknown. */
  boolean isLost() {
    if (state == State.HELD && task != null && System.nanoTime() - confirmedUntil >= 0) {
      Task current = repository.get(task.getId());
      List<String> entries = current == null ? List.of() : resumeEntries(current);
      if (!entries.isEmpty() && !entries.get(entries.size() - 1).equals(resumeEntry)) {
        state = State.LOST;
      }
    }
    return state == State.LOST || state == State.RELEASED;
  }

  /** Stores a checkpoint, which may be empty. Throws unless this process may continue the rollout. */
  void save(String rollout, long ageMillis, byte[] checkpoint) throws IOException {
    if (task != null && state == State.HELD && !Arrays.equals(checkpoint, savedCheckpoint)) {
      long sentAt = System.nanoTime();
      try {
        JsonNode response = bridge.call("SaveTask", Map.of("task", task.getId(), "holder", holder, "rollout", rollout,
            "ageMs", ageMillis, "fromOrca", RequestContext.executionId() != null, "checkpoint", checkpoint),
            SAVE_TIMEOUT);
        isResumable = response.path("resumable").asBoolean();
        savedCheckpoint = isResumable ? checkpoint : null;
        confirm(sentAt);
        if (!response.path("held").asBoolean()) {
          state = State.LOST;
        }
      } catch (IOException e) {
        throw new BridgeClient.NotStartedException(e.getMessage(), e);
      }
    }
    try {
      if (isLost()) {
        throw new BridgeClient.NotStartedException("another Clouddriver continues the task", null);
      }
    } catch (RuntimeException e) {
      throw new BridgeClient.NotStartedException("cannot read the task: " + e.getClass().getName(), null);
    }
  }

  private Object callTask(Method method, Object[] arguments) throws ReflectiveOperationException {
    String name = method.getName();
    try {
      if (method.getReturnType() == void.class && isLost()
          || name.equals("addResultObjects") && hasEarlierResults && hasOutputs((List<?>) arguments[0])) {
        return null;
      }
      Object result = null;
      if (name.equals("complete") && hasFailedWrite) {
        task.fail(false); // Clouddriver completes a task whose failure it could not record.
      } else {
        result = method.invoke(task, arguments);
      }
      if (COMPLETING_METHODS.contains(name)) {
        state = State.FINISHED;
      }
      return result;
    } catch (InvocationTargetException | RuntimeException e) {
      boolean isProgress = name.equals("updateStatus") && PROGRESS_PHASES.contains(String.valueOf(arguments[0]));
      if (!isProgress && state == State.HELD) {
        // The task repository is unavailable, and the operation ends. The next holder records the true result.
        hasFailedWrite = true;
        state = isResumable || !name.equals("updateStatus") && !name.equals("addResultObjects") ? State.RELEASED
            : State.HELD;
      }
      throw e;
    }
  }
}
