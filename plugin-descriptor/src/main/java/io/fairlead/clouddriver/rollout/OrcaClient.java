package io.fairlead.clouddriver.rollout;

import static io.fairlead.clouddriver.core.ServiceClient.truncate;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import io.fairlead.clouddriver.core.ServiceClient;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Reads the status of stages from Orca. Executions are large and can contain Secrets, so the client skips all other
 * fields while it parses, and its errors never quote a response.
 */
final class OrcaClient {
  static final String ADDRESS_SETTING = "services.orca.baseUrl";
  private static final Duration CALL_TIMEOUT = Duration.ofSeconds(20);
  /** The limit for a call that delays one of Orca's polls. */
  private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(1);
  /** Orca's timeout for a Clouddriver task, and the time before a timeout that covers one hold and one sleep. */
  private static final Duration TASK_TIMEOUT = Duration.ofHours(1), TIMEOUT_MARGIN = Duration.ofSeconds(10);
  /** Evaluates to a text such as "RUNNING false [id RUNNING],[id NOT_STARTED]". */
  private static final String STATUS_EXPRESSION =
      "${execution.status} ${execution.canceled} ${execution.stages.!['[' + id + ' ' + status + ']']}";

  private final ServiceClient orca;

  OrcaClient(String setting, Function<String, Object> clients) throws IOException {
    orca = new ServiceClient("Orca", 8083, setting, clients);
  }

  /** Checks that Orca responds. Without a filter, Orca lists no pipelines and reads nothing from its database. */
  void probe() throws IOException {
    if (orca.get(orca.url("pipelines"), "", CALL_TIMEOUT, Execution[].class) == null) {
      throw orca.failure("HTTP 404");
    }
  }

  /** Returns the status of the stage in a header of the form "execution:stage:task". */
  Stages.Status readStatus(String header, String user) throws IOException {
    String[] ids = header.split(":");
    if (ids.length != 3) {
      return Stages.Status.UNKNOWN;
    }
    Execution execution = readExecution(STATUS_TIMEOUT, ids[0], user);
    if (execution.canceled || !"RUNNING".equals(execution.status)) {
      return Stages.Status.STOPPED;
    }
    return execution.stages.stream()
        .anyMatch(stage -> ids[1].equals(stage.id) && "RUNNING".equals(stage.status) && !mayTimeOut(execution, stage))
        ? Stages.Status.WAITING : Stages.Status.UNKNOWN;
  }

  /**
   * Reports whether the timeout of a stage, of its running task or of one of its parents is near. As in Orca, the wait
   * for the stage's execution window does not count. Pauses do count, which errs on the side of a timeout.
   */
  private static boolean mayTimeOut(Execution execution, Stage stage) {
    long soon = System.currentTimeMillis() + TIMEOUT_MARGIN.toMillis();
    long windowMs = execution.stages.stream()
        .filter(child -> "restrictExecutionDuringTimeWindow".equals(child.type) && stage.id.equals(child.parentStageId))
        .mapToLong(window -> window.startTime > 0 ? Math.max(0, window.endTime - window.startTime) : 0).sum();
    return mayStageTimeOut(execution, stage, soon - windowMs) || stage.tasks.stream()
        .anyMatch(task -> "RUNNING".equals(task.status) && soon - task.startTime > TASK_TIMEOUT.toMillis());
  }

  private static boolean mayStageTimeOut(Execution execution, Stage stage, long at) {
    return "RUNNING".equals(stage.status) && at - stage.startTime > stage.context.stageTimeoutMs.asLong(Long.MAX_VALUE)
        || stage.parentStageId != null && execution.stages.stream()
            .anyMatch(parent -> stage.parentStageId.equals(parent.id) && mayStageTimeOut(execution, parent, at));
  }

  /** Returns the protocol's {@code ReportStageRequest} for a stage of a {@code ListOverdueStagesResponse}. */
  Map<String, Object> readStage(JsonNode query) throws IOException {
    long start = System.nanoTime();
    String user = query.path("user").asText();
    Execution execution = readExecution(CALL_TIMEOUT, query.path("executionId").asText(), user);
    Map<String, Object> report = new HashMap<>(Map.of("rolloutId", query.path("rolloutId").asText(),
        "executionStatus", truncate(execution.status), "canceled", execution.canceled,
        "canceledBy", truncate(execution.canceledBy)));
    for (Stage stage : execution.stages) {
      if (query.path("stageId").asText().equals(stage.id)) {
        report.put("stageStatus", truncate(stage.status));
        report.put("timedOut", "TimeoutException".equals(stage.context.exception.path("exceptionType").asText()));
        report.put("clouddriverTask", truncate(stage.context.lastTask.path("id").asText("")));
        boolean isOutdated = "PIPELINE".equals(execution.type) && "RUNNING".equals(execution.status)
            && !execution.canceled && "RUNNING".equals(stage.status) && !isRunningOnPrimary(execution, stage, user);
        // Orca checks a timeout only before a poll. Without this status, the report does not count as a poll.
        stage.tasks.stream().filter(task -> !isOutdated)
            .filter(task -> query.path("submitTaskId").asText().equals(task.id) && !mayTimeOut(execution, stage))
            .forEach(task -> report.put("submitTaskStatus", truncate(task.status)));
      }
    }
    report.put("ageMs", TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start));
    return report;
  }

  private Execution readExecution(Duration timeout, String id, String user) throws IOException {
    Execution execution = orca.get(orca.url("pipelines", id), user, timeout, Execution.class);
    if (execution == null) {
      AdHocTask task = orca.get(orca.url("tasks", id), user, timeout, AdHocTask.class);
      if (task == null) {
        throw orca.failure("the execution does not exist (HTTP 404)");
      }
      execution = task.execution;
    }
    if (execution == null || !id.equals(execution.id) || execution.status == null || execution.stages == null) {
      throw orca.failure("the response is not the requested execution");
    }
    return execution;
  }

  /**
   * Reports whether Orca's primary database confirms that a stage is running. Orca can read a pipeline from a replica,
   * which may lack a cancellation, but it evaluates expressions and reads ad hoc tasks on the primary.
   */
  private boolean isRunningOnPrimary(Execution execution, Stage stage, String user) throws IOException {
    JsonNode response = orca.get(orca.url("pipelines", execution.id, "evaluateExpression")
        .addQueryParameter("expression", STATUS_EXPRESSION), user, CALL_TIMEOUT, JsonNode.class);
    String result = response == null ? "" : response.path("result").asText();
    return result.startsWith("RUNNING false ") && result.contains("[" + stage.id + " RUNNING]");
  }

  static final class AdHocTask {
    public Execution execution;
  }

  static final class Execution {
    public String id, type, status, canceledBy;
    public boolean canceled;
    public List<Stage> stages;
  }

  static final class Stage {
    public String id, type, status, parentStageId;
    public long startTime, endTime;
    public List<StageTask> tasks = List.of();
    public StageContext context = new StageContext();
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
