package io.fairlead.clouddriver.optional.rollout;

import static io.fairlead.clouddriver.optional.shared.ServiceClient.truncate;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.optional.rollout.Execution.Stage;
import io.fairlead.clouddriver.optional.shared.ServiceClient;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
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

  Execution readExecution(String id, String user) throws IOException {
    return readExecution(CALL_TIMEOUT, id, user);
  }

  /** Returns the execution of a request that is waiting for the result. */
  Execution readExecutionQuickly(String id, String user) throws IOException {
    return readExecution(STATUS_TIMEOUT, id, user);
  }

  /** Returns the protocol's {@code ReportStageRequest} for a stage of a {@code ListOverdueStagesResponse}. */
  Map<String, Object> readStage(JsonNode query) throws IOException {
    long start = System.nanoTime();
    String user = query.path("user").asText();
    Execution execution = readExecution(query.path("executionId").asText(), user);
    Map<String, Object> report = new HashMap<>(Map.of("rolloutId", query.path("rolloutId").asText(),
        "executionStatus", truncate(execution.status), "canceled", execution.canceled,
        "canceledBy", truncate(execution.canceledBy)));
    for (Stage stage : execution.stages) {
      if (!query.path("stageId").asText().equals(stage.id)) {
        continue;
      }
      report.put("stageStatus", truncate(stage.status));
      report.put("timedOut", "TimeoutException".equals(stage.context.exception.path("exceptionType").asText()));
      report.put("clouddriverTask", truncate(stage.context.lastTask.path("id").asText("")));
      report.put("timeline", execution.toTimeline(stage.id));
      // Without the status of the task, the report does not count as a poll.
      if (!isOutdated(execution, stage, user)) {
        stage.tasks.stream().filter(task -> query.path("submitTaskId").asText().equals(task.id))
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
   * Reports whether a stage seems to be running, but Orca's primary database does not confirm that. Orca can read a
   * pipeline from a replica, which may lack a cancellation, but it evaluates expressions and reads ad hoc tasks on the
   * primary.
   */
  private boolean isOutdated(Execution execution, Stage stage, String user) throws IOException {
    boolean seemsToRun = execution.isRunning() && stage.isRunning();
    if (!seemsToRun || !"PIPELINE".equals(execution.type)) {
      return false;
    }
    JsonNode response = orca.get(orca.url("pipelines", execution.id, "evaluateExpression")
        .addQueryParameter("expression", STATUS_EXPRESSION), user, CALL_TIMEOUT, JsonNode.class);
    String result = response == null ? "" : response.path("result").asText();
    boolean runsOnPrimary = result.startsWith("RUNNING false ") && result.contains("[" + stage.id + " RUNNING]");
    return !runsOnPrimary;
  }

  static final class AdHocTask {
    public Execution execution;
  }
}
