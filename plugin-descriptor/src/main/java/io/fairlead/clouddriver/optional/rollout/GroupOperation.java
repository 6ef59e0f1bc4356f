package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.data.task.DefaultTask;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.DisplayText;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import io.fairlead.clouddriver.core.commands.CommandResult;
import io.fairlead.clouddriver.optional.shared.Maps;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a Clouddriver operation on a group as one rollout. It plans the operation, sends the plans to the bridge, and
 * returns Clouddriver's own result. The bridge makes every change and every decision.
 */
final class GroupOperation implements AtomicOperation<Object> {
  /** The phase of this class's task log entries. It marks the task as a rollout for every Clouddriver replica. */
  static final String PHASE = "FAIRLEAD_ROLLOUT";
  /** The phase of a task for which the bridge has no lease yet. */
  static final String START_PHASE = "FAIRLEAD_START";
  /** How long the bridge or its database may be unavailable before and after the rollout has started. */
  static final Duration START_TIMEOUT = Duration.ofMinutes(2), RESUME_TIMEOUT = Duration.ofMinutes(5);
  private static final Logger log = LoggerFactory.getLogger(GroupOperation.class);

  /** Released when the task has been marked as a rollout. */
  final CountDownLatch marked = new CountDownLatch(1);

  private final AtomicOperation<Object> delegate;
  /** Returns the same operation for another resource. */
  private final Function<String, AtomicOperation<Object>> retarget;
  private final String group;
  private final BridgeClient bridge;
  private final AgentJobExecutor executor;
  private final UserAccess userAccess;
  private final ManifestValidation validation;
  private final Duration retryInterval;
  private final Map<String, Object> request = new HashMap<>();
  private final TaskLease lease;
  private final Stages stages;
  private final HookGuard guard;
  /** The checkpoint is null if the task cannot be resumed. */
  private final Checkpoint checkpoint;
  /** The target is null unless the stage selects its resource by criteria. */
  private final DynamicTarget dynamicTarget;
  private String id = UUID.randomUUID().toString().replace("-", "");
  private boolean hasWarnedAboutSize;
  private Task task;
  private RolloutLog taskLog;
  private long startedAt;
  /** The user's latest {@code UserAccess}, and when it was looked up, in nanoseconds. */
  private volatile Map<String, Object> access;
  private long accessReadAt;
  private volatile boolean recorded;
  /** A stream broke, so the rollout may have started without the plugin's knowledge. */
  private boolean mayHaveStarted;
  /**
   * The first read without a response from the bridge. Clouddriver ignores some failed reads, so all later plans are
   * invalid.
   */
  private volatile CommandResult failedRead;

  GroupOperation(AtomicOperation<Object> delegate, Function<String, AtomicOperation<Object>> retarget, String group,
      BridgeClient bridge, AgentJobExecutor executor, UserAccess userAccess, ManifestValidation validation,
      Duration retryInterval, TaskLease lease, Checkpoint checkpoint, Stages stages, HookGuard guard) {
    this.guard = guard;
    this.retarget = retarget;
    this.dynamicTarget = DynamicTarget.of(checkpoint);
    this.stages = stages;
    this.delegate = delegate;
    this.group = group;
    this.bridge = bridge;
    this.executor = executor;
    this.userAccess = userAccess;
    this.validation = validation;
    this.retryInterval = retryInterval;
    this.lease = lease;
    this.checkpoint = checkpoint;
  }

  /** Reports whether a task, which may run on any Clouddriver replica, is a rollout. */
  static boolean isRollout(Task task) {
    return task.getHistory().stream()
        .anyMatch(status -> PHASE.equals(status.getPhase()) || START_PHASE.equals(status.getPhase()));
  }

  /**
   * Fails a task whose Clouddriver stopped while it waited for the bridge. No other process can take over that task.
   * Returns the task, or a failed copy if this Clouddriver cannot write to it, as with a read replica.
   */
  static Task failIfNeverStarted(Task task) {
    if (System.currentTimeMillis() - task.getStartTimeMs() < START_TIMEOUT.plusSeconds(30).toMillis()
        || task.getStatus().isCompleted() || !START_PHASE.equals(task.getStatus().getPhase())) {
      return task;
    }
    try {
      return fail(task, "the rollout was not started; run the stage again");
    } catch (RuntimeException e) {
      return fail(new DefaultTask(task.getId(), START_PHASE, task.getStatus().getStatus()),
          "the rollout was not started, unless Clouddriver's read replica is minutes behind; run the stage again");
    }
  }

  private static Task fail(Task task, String outcome) {
    task.addResultObjects(List.of(Map.of("type", "EXCEPTION", "message",
        "Clouddriver stopped before it could reach the bridge; " + outcome)));
    task.fail(false);
    return task;
  }

  @Override
  public Object operate(List<Object> priorOutputs) {
    return guard.watch(() -> start(priorOutputs));
  }

  private Object start(List<Object> priorOutputs) {
    startedAt = System.nanoTime();
    task = TaskRepository.threadLocalTask.get();
    taskLog = new RolloutLog(task, System::nanoTime);
    try {
      if (checkpoint != null) {
        task.updateStatus(START_PHASE, "group " + group + ": starting rollout " + id);
        acquireLease();
      }
      task.updateStatus(PHASE, "group " + group + ": planning " + name());
    } finally {
      marked.countDown();
    }
    return run(priorOutputs);
  }

  /** Continues the operation from its checkpoint. The start time is in nanoseconds. */
  Object resume(String id, long startedAt, boolean recorded) {
    this.id = id;
    this.startedAt = startedAt;
    this.recorded = recorded;
    mayHaveStarted = !checkpoint.plans.isEmpty();
    task = TaskRepository.threadLocalTask.get();
    taskLog = new RolloutLog(task, System::nanoTime);
    return guard.watch(() -> run(new ArrayList<>()));
  }

  private Object run(List<Object> priorOutputs) {
    refreshAccess();
    Plans plans = new Plans(group, member -> operateFor(member, priorOutputs), this::read, task,
        ClouddriverOperations.deployedManifests(delegate), PlanningPool.SHARED);
    OperationRun sharedPlan = null;
    if (mayHaveStarted) {
      plans.restore(checkpoint);
    } else {
      validation.run();
      sharedPlan = dynamicTarget == null ? plans.planForAll() : null;
    }
    requireReadResponses();
    if (sharedPlan != null && sharedPlan.failure != null) {
      throw sharedPlan.failure;
    }
    if (sharedPlan != null && sharedPlan.writes.isEmpty()) {
      return sharedPlan.result;
    }
    request.putAll(Map.of("id", id, "account", group, "operation", name(), "task", task.getId()));
    RequestContext.addCaller(request);
    if (checkpoint != null && checkpoint.input != null) {
      addStageSettings(checkpoint.input);
    }
    request.put("checksDefaultNamespace", Clouddriver.findDefaultNamespace().isPresent());
    while (true) {
      plans.addTo(request);
      if (checkpoint != null) {
        plans.addTo(checkpoint);
      }
      if (dynamicTarget != null) {
        request.put("dynamicTarget", dynamicTarget.toRequest());
      }
      JsonNode lastFrame = rollOut();
      if (lastFrame.has("result")) {
        return finish(plans, lastFrame.get("result"));
      }
      List<String> members = new ArrayList<>();
      lastFrame.path("plan").path("members").forEach(member -> members.add(member.asText()));
      if (dynamicTarget != null && checkpoint.plans.isEmpty()) {
        dynamicTarget.store(lastFrame.get("plan"));
      }
      plans.plan(members);
      requireReadResponses();
      request.put("plannedWave", lastFrame.path("plan").path("wave").asInt());
    }
  }

  /** Passes on the settings that Orca applies after the task. */
  private void addStageSettings(Map<String, Object> stage) {
    request.put("stableManifestTimeoutMinutes", Objects.toString(stage.get("stableManifestTimeoutMinutes"), ""));
    Map<?, ?> traffic = Maps.asMap(stage.get("trafficManagement"));
    if (Boolean.parseBoolean(String.valueOf(traffic.get("enabled")))) {
      request.put("rolloutStrategy", Objects.toString(Maps.asMap(traffic.get("options")).get("strategy"), ""));
    }
  }

  /** Runs Clouddriver's operation on a member's target, within an {@link OperationRun}. */
  private Object operateFor(String member, List<Object> priorOutputs) {
    if (dynamicTarget == null || checkpoint.targets.isEmpty()) {
      return delegate.operate(priorOutputs);
    }
    Checkpoint.Target target = checkpoint.targets.get(member);
    if (target == null) {
      throw new IllegalStateException("the account joined the group after the stage had started; run the stage again");
    }
    if (target.error != null) {
      OperationRun.currentFor(group).disconnected = target.disconnected;
      throw new IllegalStateException(target.error);
    }
    return target.manifestName == null ? Map.of() : retarget.apply(target.manifestName).operate(priorOutputs);
  }

  /** Reports whether Orca reads the status of a Run Job stage's Job after the task. */
  private boolean waitsForJob() {
    return checkpoint != null && !"false".equalsIgnoreCase(String.valueOf(checkpoint.input.get("waitForCompletion")));
  }

  private String name() {
    return delegate.getClass().getSimpleName();
  }

  private Object finish(Plans plans, JsonNode result) {
    if (result.has("error")) {
      // A cancellation fails the rollout. If a held poll reported that failure, the pipeline would not end as canceled.
      if (stages.readCallerStatus() == Stages.Status.STOPPED) {
        sleep(TaskHolds.MAX_ROLLOUT_HOLD.plusSeconds(2));
      }
      if (!result.path("failsJobStatus").asBoolean() || !waitsForJob()) {
        throw new IllegalStateException(StageError.format(result));
      }
      // Orca stores a Job's name, status and properties only after a successful task. The status then fails the stage.
      taskLog.add(result.get("error").asText());
    }
    List<CommandResult> outputs = new ArrayList<>();
    result.path("outputs").forEach(o -> outputs.add(new CommandResult(decodeBase64(o.path("stdout")),
        decodeBase64(o.path("stderr")), o.path("code").asInt() == 0)));
    outputs.forEach(output -> taskLog.addWarnings(output.error));
    String member = result.path("member").asText();
    return dynamicTarget != null && dynamicTarget.hasResult() ? plans.replay(member, outputs)
        : plans.resultOf(member, outputs);
  }

  private static String decodeBase64(JsonNode bytes) {
    return new String(Base64.getDecoder().decode(bytes.asText()), StandardCharsets.UTF_8);
  }

  private CommandResult read(String member, List<String> arguments) {
    long since = System.nanoTime();
    while (failedRead == null) {
      Map<String, String> planning = Map.of("operation", name(), "member", member);
      CommandResult result = executor.runRead(group, arguments,
          Map.of("planning", planning, "access", UserAccess.forRead(access)));
      if (!result.noResponse) {
        return result;
      }
      if (!recorded && result.rejected || !awaitRetry(since)) {
        failedRead = result;
      }
    }
    return failedRead;
  }

  private void requireReadResponses() {
    if (failedRead != null) {
      throw bridgeFailure("planning failed: " + DisplayText.format(failedRead.error), null);
    }
  }

  private IllegalStateException bridgeFailure(String reason, IOException cause) {
    return new IllegalStateException("group " + group + ": " + reason + (recorded || mayHaveStarted
        ? "; some clusters may have been changed, see \"fairlead group show " + group + "\""
        : "; the rollout was not started"), cause);
  }

  private long ageMillis() {
    return (System.nanoTime() - startedAt) / 1_000_000;
  }

  private void acquireLease() {
    for (boolean first = true; ; first = false) {
      try {
        lease.save(id, ageMillis(), checkpoint.encode());
        return;
      } catch (IOException e) {
        if (first) {
          log.warn("Fairlead: the rollout to group \"{}\" is waiting for the bridge: {}", group, e.getMessage());
          taskLog.addProgress(START_PHASE, "group " + group + ": waiting for the bridge: " + e.getMessage());
        }
        if (e.getCause() instanceof BridgeClient.RejectedException || !awaitRetry(startedAt)) {
          throw bridgeFailure(e.getMessage(), e);
        }
      }
    }
  }

  /** Stores the plans before the bridge can act on them, so that a resumed rollout repeats exactly the same steps. */
  private BridgeClient.Stream openStream() throws IOException {
    byte[] content = checkpoint == null ? new byte[0] : checkpoint.encode();
    if (checkpoint != null && content.length == 0 && !hasWarnedAboutSize) {
      hasWarnedAboutSize = true;
      taskLog.add("Warning: group " + group + ": the stage exceeds " + (Checkpoint.MAX_BYTES >> 20)
          + " MiB after compression, so it fails if Clouddriver restarts; split it into smaller stages");
    }
    lease.save(id, ageMillis(), content);
    return bridge.stream("Rollout", request, BridgeClient.IDLE_TIMEOUT);
  }

  /** Calls the bridge until a call ends with a plan request or a result. Any bridge can resume the rollout. */
  private JsonNode rollOut() {
    long disconnectedAt = 0;
    while (true) {
      refreshAccess();
      request.put("ageMs", ageMillis());
      request.put("recorded", recorded);
      request.put("access", access);
      try (BridgeClient.Stream stream = openStream()) {
        for (JsonNode frame = stream.next(); frame != null; frame = stream.next()) {
          if (frame.path("recorded").asBoolean()) {
            recorded = true;
            disconnectedAt = 0;
          }
          handleProgress(frame);
          if (frame.has("plan") || frame.has("result")) {
            stream.drain();
            return frame;
          }
          if (lease.state != TaskLease.State.HELD) {
            throw new IOException("another Clouddriver continues the task");
          }
          if (refreshAccess()) {
            throw new IOException("the user's permissions must be checked again");
          }
        }
        throw new IOException("the response from the bridge ended without a rollout result");
      } catch (IOException e) {
        request.remove("plannedWave");
        mayHaveStarted |= !(e instanceof BridgeClient.NotStartedException);
        if (disconnectedAt == 0) {
          disconnectedAt = System.nanoTime();
          logWait(e.getMessage());
        }
        if (!recorded && e instanceof BridgeClient.RejectedException || !awaitRetry(disconnectedAt)) {
          throw bridgeFailure(e.getMessage(), e);
        }
      }
    }
  }

  private void handleProgress(JsonNode frame) {
    if (frame.has("stageQuery")) {
      stages.reportNow(frame.get("stageQuery"));
    }
    if (frame.has("log")) {
      taskLog.add(frame.get("log").asText());
    }
    if (frame.path("finishing").asBoolean()) {
      taskLog.markFinishing(group);
    }
  }

  /**
   * Looks up the user again, and reports whether the result has changed. Lookups are spaced, because each one blocks
   * for seconds while Fiat is unavailable.
   */
  private boolean refreshAccess() {
    Map<String, Object> previous = access;
    if (previous == null || System.nanoTime() - accessReadAt >= retryInterval.toNanos()) {
      access = userAccess.lookUp(group);
      accessReadAt = System.nanoTime();
    }
    return !access.equals(previous);
  }

  /** Sleeps before the next attempt. Returns false if the bridge has been unavailable for too long. */
  private boolean awaitRetry(long since) {
    return lease.state == TaskLease.State.HELD
        && System.nanoTime() - since <= (recorded ? RESUME_TIMEOUT : START_TIMEOUT).toNanos() && sleep(retryInterval);
  }

  /** Returns false if the thread was interrupted. */
  private static boolean sleep(Duration time) {
    try {
      Thread.sleep(time.toMillis());
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  private void logWait(String reason) {
    String service = access.equals(UserAccess.UNKNOWN) && userAccess.isFiatEnabled() ? "Fiat" : "the bridge";
    log.warn("Fairlead: the rollout to group \"{}\" is waiting for {}: {}", group, service, reason);
    taskLog.add("group " + group + ": waiting for " + service + ": " + reason);
  }
}
