package io.fairlead.clouddriver;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import okhttp3.HttpUrl;
import okhttp3.OkHttpClient;
import okhttp3.Request;
import okhttp3.Response;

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
  private static final int MAX_TEXT_LENGTH = 255;
  private static final ObjectMapper JSON =
      new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);

  private final HttpUrl address;
  private final OkHttpClient http, statusHttp;

  /** {@code clients} returns the OkHttpClient that has Clouddriver's TLS settings for an address. */
  OrcaClient(String setting, Function<String, Object> clients) throws IOException {
    HttpUrl parsed = HttpUrl.parse(setting);
    if (parsed == null) {
      throw new IOException(ADDRESS_SETTING + " is " + (setting.isBlank() ? "not set" : "not an HTTP or HTTPS URL")
          + " in Clouddriver's configuration; use a URL such as http://spin-orca:8083");
    }
    address = parsed.newBuilder().username("").password("").build();
    OkHttpClient.Builder builder = ((OkHttpClient) clients.apply(address.toString())).newBuilder();
    // Clouddriver's interceptors can log response bodies, and add their own user header.
    builder.interceptors().clear();
    builder.networkInterceptors().clear();
    http = builder.followRedirects(false).callTimeout(CALL_TIMEOUT).build();
    statusHttp = builder.callTimeout(STATUS_TIMEOUT).build();
  }

  /** Checks that Orca responds. Without a filter, Orca lists no pipelines and reads nothing from its database. */
  void probe() throws IOException {
    if (get(http, Execution[].class, "", "pipelines") == null) {
      throw failure("HTTP 404");
    }
  }

  /** Returns the status of the stage in a header of the form "execution:stage:task". */
  Stages.Status readStatus(String header, String user) throws IOException {
    String[] ids = header.split(":");
    if (ids.length != 3) {
      return Stages.Status.UNKNOWN;
    }
    Execution execution = readExecution(statusHttp, ids[0], user);
    if (execution.canceled || !"RUNNING".equals(execution.status)) {
      return Stages.Status.STOPPED;
    }
    return execution.stages.stream()
        .anyMatch(stage -> ids[1].equals(stage.id) && "RUNNING".equals(stage.status) && !mayTimeOut(execution, stage))
        ? Stages.Status.WAITING : Stages.Status.UNKNOWN;
  }

  /** Reports whether the timeout of a stage or of one of its parents is near. Pauses count, which errs on that side. */
  private static boolean mayTimeOut(Execution execution, Stage stage) {
    long elapsed = System.currentTimeMillis() + TIMEOUT_MARGIN.toMillis() - stage.startTime;
    return "RUNNING".equals(stage.status)
        && elapsed > Math.min(stage.context.stageTimeoutMs.asLong(Long.MAX_VALUE), TASK_TIMEOUT.toMillis())
        || stage.parentStageId != null && execution.stages.stream()
            .anyMatch(parent -> stage.parentStageId.equals(parent.id) && mayTimeOut(execution, parent));
  }

  /** Returns the protocol's {@code ReportStageRequest} for a stage of a {@code ListOverdueStagesResponse}. */
  Map<String, Object> readStage(JsonNode query) throws IOException {
    long start = System.nanoTime();
    Execution execution = readExecution(http, query.path("executionId").asText(), query.path("user").asText());
    Map<String, Object> report = new HashMap<>(Map.of("rolloutId", query.path("rolloutId").asText(),
        "executionStatus", truncate(execution.status), "canceled", execution.canceled,
        "canceledBy", truncate(execution.canceledBy)));
    for (Stage stage : execution.stages) {
      if (query.path("stageId").asText().equals(stage.id)) {
        report.put("stageStatus", truncate(stage.status));
        report.put("timedOut", "TimeoutException".equals(stage.context.exception.path("exceptionType").asText()));
        report.put("clouddriverTask", truncate(stage.context.lastTask.path("id").asText("")));
        // Orca checks a timeout only before a poll. Without this status, the report does not count as a poll.
        stage.tasks.stream()
            .filter(task -> query.path("submitTaskId").asText().equals(task.id) && !mayTimeOut(execution, stage))
            .forEach(task -> report.put("submitTaskStatus", truncate(task.status)));
      }
    }
    report.put("ageMs", TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start));
    return report;
  }

  private Execution readExecution(OkHttpClient client, String id, String user) throws IOException {
    Execution execution = get(client, Execution.class, user, "pipelines", id);
    if (execution == null) {
      AdHocTask task = get(client, AdHocTask.class, user, "tasks", id);
      if (task == null) {
        throw failure("the execution does not exist (HTTP 404)");
      }
      execution = task.execution;
    }
    if (execution == null || !id.equals(execution.id) || execution.status == null || execution.stages == null) {
      throw failure("the response is not the requested execution");
    }
    return execution;
  }

  /** Returns null if Orca responds with 404. */
  private <T> T get(OkHttpClient client, Class<T> type, String user, String... path) throws IOException {
    HttpUrl.Builder url = address.newBuilder();
    List.of(path).forEach(url::addPathSegment);
    Request request = new Request.Builder().url(url.build()).header("Accept", "application/json")
        .header(RequestContext.USER, user.isEmpty() ? "anonymous" : user).build();
    String problem;
    try (Response response = client.newCall(request).execute()) {
      if (response.code() == 404) {
        return null;
      }
      if (response.code() == 200) {
        return JSON.readValue(response.body().byteStream(), type);
      }
      problem = "HTTP " + response.code();
    } catch (JsonProcessingException e) { // The message quotes the response.
      problem = "the response is incomplete or not from Orca";
    } catch (IOException e) {
      problem = truncate(e.toString());
    }
    throw failure(problem);
  }

  private IOException failure(String problem) {
    return new IOException(address + ": " + problem);
  }

  private static String truncate(String text) {
    return text == null ? "" : text.substring(0, Math.min(text.length(), MAX_TEXT_LENGTH));
  }

  static final class AdHocTask {
    public Execution execution;
  }

  static final class Execution {
    public String id, status, canceledBy;
    public boolean canceled;
    public List<Stage> stages;
  }

  static final class Stage {
    public String id, status, parentStageId;
    public long startTime;
    public List<StageTask> tasks = List.of();
    public StageContext context = new StageContext();
  }

  static final class StageTask {
    public String id, status;
  }

  /** A pipeline can put any value into the context of a stage, so these fields accept any JSON. */
  static final class StageContext {
    public JsonNode exception = MissingNode.getInstance(), stageTimeoutMs = MissingNode.getInstance();
    @JsonProperty("kato.last.task.id")
    public JsonNode lastTask = MissingNode.getInstance();
  }
}
