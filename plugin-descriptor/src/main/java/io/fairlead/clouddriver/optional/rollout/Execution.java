package io.fairlead.clouddriver.optional.rollout;

import static io.fairlead.clouddriver.optional.shared.ServiceClient.truncate;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** The only fields of Orca's executions that the plugin parses. */
final class Execution {
  private static final String RUNNING = "RUNNING";
  /** The statuses of a stage that Orca has completed. */
  private static final List<String> FINAL_STATUSES =
      List.of("SUCCEEDED", "FAILED_CONTINUE", "TERMINAL", "CANCELED", "STOPPED", "SKIPPED");

  public String id, type, status, canceledBy;
  public boolean canceled;
  public List<Stage> stages;

  boolean isRunning() {
    return RUNNING.equals(status) && !canceled;
  }

  /** Reports whether a stage will not continue. A paused stage has not ended. */
  boolean hasEnded(String stageId) {
    return canceled || stages.stream().filter(stage -> stageId.equals(stage.id))
        .anyMatch(stage -> stage.status != null && FINAL_STATUSES.contains(stage.status));
  }

  /** Returns the protocol's {@code StageTimeline}, from which the bridge predicts the timeout of a stage. */
  Map<String, Object> toTimeline(String stageId) {
    List<Map<String, Object>> related = stages.stream()
        .filter(stage -> stage.isRunning() || stageId.equals(stage.parentStageId))
        .map(Stage::toMessage).collect(Collectors.toList());
    return Map.of("stageId", truncate(stageId), "stages", related);
  }

  static final class Stage {
    public String id, type, status, parentStageId;
    public long startTime, endTime;
    public List<StageTask> tasks = List.of();
    public StageContext context = new StageContext();

    boolean isRunning() {
      return RUNNING.equals(status);
    }

    private Map<String, Object> toMessage() {
      List<Long> taskStartTimes = tasks.stream()
          .filter(task -> RUNNING.equals(task.status)).map(task -> task.startTime).collect(Collectors.toList());
      Map<String, Object> message = new HashMap<>(Map.of("id", truncate(id), "parentId", truncate(parentStageId),
          "type", truncate(type), "status", truncate(status), "startTimeMs", startTime, "endTimeMs", endTime,
          "taskStartTimesMs", taskStartTimes));
      long timeoutMs = context.stageTimeoutMs.asLong(Long.MAX_VALUE);
      if (timeoutMs != Long.MAX_VALUE) {
        message.put("timeoutMs", timeoutMs);
      }
      return message;
    }
  }

  static final class StageTask {
    public String id, status;
    public long startTime;
  }

  /** A pipeline can put any value into the context of a stage, so these fields accept any JSON. */
  static final class StageContext {
    public JsonNode exception = MissingNode.getInstance(), stageTimeoutMs = MissingNode.getInstance();
    @JsonProperty("kato.last.task.id")
    public JsonNode lastTask = MissingNode.getInstance();
  }
}
