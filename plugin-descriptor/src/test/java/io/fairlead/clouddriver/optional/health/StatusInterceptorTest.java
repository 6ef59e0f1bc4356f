package io.fairlead.clouddriver.optional.health;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import com.netflix.spinnaker.clouddriver.model.JobProvider;
import com.netflix.spinnaker.clouddriver.model.JobState;
import com.netflix.spinnaker.clouddriver.model.JobStatus;
import com.netflix.spinnaker.clouddriver.requestqueue.RequestQueue;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.base.Subclasses;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import io.fairlead.clouddriver.optional.shared.HoldSettings;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.MDC;

/** The output of each get command is the state that Clouddriver would compute: stable, unstable or failed. */
@Timeout(30)
class StatusInterceptorTest {
  static final String PROGRESSING = "{'state':'STATE_PROGRESSING','reason':'not ready'}";
  static final String FAILED = "{'state':'STATE_FAILED','reason':'crash loop'}", REASON = "{'reason':'crash loop'}";

  /** Runs each read on another thread, as Clouddriver's pooled queue does. */
  static final class PooledQueue implements RequestQueue {
    int reads;

    @Override
    public <T> T execute(String partition, Callable<T> operation, long startTimeout, long timeout, TimeUnit unit)
        throws Throwable {
      reads++;
      FutureTask<T> result = new FutureTask<>(operation);
      new Thread(result).start();
      return result.get();
    }
  }

  /** Has the fields of ManifestController and JobController. */
  static final class Controller {
    final RequestQueue requestQueue;
    List<JobProvider<?>> jobProviders;

    Controller(RequestQueue requestQueue) {
      this.requestQueue = requestQueue;
    }
  }

  @TempDir Path dir;
  FakeBridge bridge;
  AgentJobExecutor executor;
  final PooledQueue queue = new PooledQueue();
  final Controller controller = new Controller(queue);
  final HoldLimiter limiter =
        new HoldLimiter(new HoldSettings(true, Duration.ofSeconds(5), Duration.ofSeconds(30), 2), () -> 0);
  final SelfCheck selfCheck = new SelfCheck();
  final StatusInterceptor interceptor = new StatusInterceptor(limiter, "prod"::equals, selfCheck::addWarning);
  final JobProvider<?> otherProvider = Proxies.wrap(JobProvider.class, (method, arguments) -> "ecs");

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    executor = new AgentJobExecutor(null, new BridgeClient(bridge.settings()), Duration.ofSeconds(20),
        BridgeClient.IDLE_TIMEOUT);
    JobProvider<?> kubernetes = Proxies.wrap(JobProvider.class, (method, arguments) -> {
      if (method.getName().equals("getPlatform")) {
        return "kubernetes";
      }
      JobStatus status = new FakeJobStatus(kubectl((String) arguments[0], "get job web"));
      kubectl((String) arguments[0], "get pod -l=job=web");
      return status;
    });
    controller.jobProviders = List.of(kubernetes, otherProvider);
    UserAccess.unknown().propagateThrough(controller, "requestQueue");
    interceptor.installForManifests(controller, new DeckStatus((type, id) -> type + "/" + id));
    interceptor.installForJobs(controller);
  }

  @AfterEach
  void stop() {
    MDC.clear();
    bridge.close();
  }

  String kubectl(String account, String arguments) {
    JobResult<String> result =
        executor.runJob(new JobRequest(List.of(("agent://" + account + " -o json " + arguments).split(" "))));
    if (result.getResult() != JobResult.Result.SUCCESS) {
      throw new IllegalStateException(result.getError());
    }
    return result.getOutput();
  }

  /** Returns a response with the health, in single-quoted JSON, if the request has a health check. */
  static FakeBridge.Responder response(String state, String health) {
    return (request, out) -> {
      FakeBridge.frame(out, "stdout", state);
      FakeBridge.exit(out,
          health == null || !request.has("healthCheck") ? "{}" : "{\"health\":" + health.replace('\'', '"') + "}");
    };
  }

  static FakeBridge.Responder untilHeld(FakeBridge.Responder before, FakeBridge.Responder held) {
    return (request, out) -> (request.at("/healthCheck/holdMs").asLong() > 0 ? held : before).write(request, out);
  }

  /** Returns the response of the manifest endpoint. */
  JsonNode readManifest(String account, String name) throws Throwable {
    return BridgeClient.JSON.valueToTree(
        controller.requestQueue.execute(account, () -> new FakeManifest(kubectl(account, "get deployment " + name))));
  }

  String manifestStatus(String state, String health) throws Throwable {
    bridge.execute = response(state, health);
    JsonNode status = readManifest("prod", "web").get("status");
    return (status.at("/stable/state").asBoolean() ? "stable" : "unstable: " + status.at("/stable/message").asText())
        + (status.at("/failed/state").asBoolean() ? "; failed: " + status.at("/failed/message").asText() : "");
  }

  JobStatus readJob(String account) {
    return controller.jobProviders.get(0).collectJob(account, "shop", "job web");
  }

  String jobStatus(String state, String health) {
    bridge.execute = response(state, health);
    JobStatus status = readJob("prod");
    Map<String, ?> details = status.getCompletionDetails();
    return status.getJobState() + ", " + details.get("reason") + ", " + details.get("message");
  }

  /** Returns the holdMs of each request, or an empty string for a request without a health check. */
  List<String> holds() {
    return bridge.requests.stream().map(r -> r.at("/healthCheck/holdMs").asText()).collect(Collectors.toList());
  }

  String events(String state, String health) throws Throwable {
    bridge.execute = response(state, health);
    JsonNode events = readManifest("prod", "web").get("events");
    return events.findValuesAsText("reason") + " " + events.findValuesAsText("message");
  }

  static FakeBridge.Responder failure(String fields) {
    return (request, out) -> FakeBridge.exit(out, ("{'code':1" + fields + "}").replace('\'', '"'));
  }

  /** Reads like the controller's method for dynamic targets, which turns a failure into null. */
  private Object readSwallowingErrors() throws Throwable {
    try {
      return readManifest("prod", "web");
    } catch (ExecutionException e) {
      return null;
    }
  }

  @Test
  void makesOrcaRepeatAReadOnlyWhileTheAgentIsExpected() throws Throwable {
    RepeatedReads reads = new RepeatedReads(() -> 0);
    bridge.execute = failure(",'killed':true,'agentExpected':true");
    assertNull(StageRead.runRepeatable(reads, this::readSwallowingErrors));

    MDC.put(RequestContext.EXECUTION, "execution:stage:task");
    for (Subclasses.Original read : List.<Subclasses.Original>of(this::readSwallowingErrors,
        () -> kubectl("prod", "logs web"))) {
      assertThrows(StageRead.RepeatableReadException.class, () -> StageRead.runRepeatable(reads, read));
    }
    bridge.execute = failure(",'killed':true");
    assertThrows(StageRead.FailedReadException.class, () -> StageRead.runRepeatable(reads, this::readSwallowingErrors));
    bridge.execute = failure("");
    assertNull(StageRead.runRepeatable(reads, this::readSwallowingErrors));
  }

  @Test
  void makesOrcaRepeatAReadWhileTheBridgeRestarts() {
    long[] now = {0};
    RepeatedReads reads = new RepeatedReads(() -> now[0]);
    MDC.put(RequestContext.EXECUTION, "execution:stage:task");
    bridge.stop();
    for (; now[0] <= RepeatedReads.BRIDGE_TIMEOUT.toNanos(); now[0] += RepeatedReads.TASK_TTL.toNanos()) {
      assertThrows(StageRead.RepeatableReadException.class,
          () -> StageRead.runRepeatable(reads, this::readSwallowingErrors));
    }
    assertThrows(StageRead.FailedReadException.class, () -> StageRead.runRepeatable(reads, this::readSwallowingErrors));
  }

  @Test
  void reportsAnUnknownJobToOrcaUnlessTheClusterHasResponded() throws Throwable {
    Object[] arguments = {"app", "prod", "shop", "job web"};
    bridge.execute = failure(",'killed':true");
    assertThrows(IllegalStateException.class, () -> StageRead.collectJob(arguments, () -> readJob("prod")));

    MDC.put(RequestContext.EXECUTION, "execution:stage:task");
    JobStatus status = (JobStatus) StageRead.collectJob(arguments, () -> readJob("prod"));
    assertEquals(List.of(JobState.Unknown, "web"), List.of(status.getJobState(), status.getName()));
    bridge.execute = failure("");
    assertThrows(IllegalStateException.class, () -> StageRead.collectJob(arguments, () -> readJob("prod")));
    bridge.stop();
    assertEquals(JobState.Unknown, ((JobStatus) StageRead.collectJob(arguments, () -> readJob("prod"))).getJobState());
  }

  @Test
  void showsReasonsAsEventsInDeck() throws Throwable {
    MDC.put(RequestContext.ORIGIN, "deck");
    assertEquals("[Scaled] [to 2]", events("stable", null));
    assertEquals("[Waiting, Waiting, Scaled] [a: <b>, c, to 2]", events("unstable", "{'reason':'a: <b>\\nc'}"));
    assertEquals("[Failed, Scaled] [crash loop, to 2]", events("stable", FAILED));
    assertEquals("[Failed, Scaled] [Deadline exceeded, to 2]", events("failed", null));
    assertTrue(bridge.requests.stream().allMatch(request -> request.path("fromDeck").asBoolean()));
  }

  @Test
  void treatsNoOtherCallerAsDeck() throws Throwable {
    for (Map<String, String> headers : List.of(Map.<String, String>of(), Map.of(RequestContext.ORIGIN, "api"),
        Map.of(RequestContext.ORIGIN, "deck", RequestContext.EXECUTION, "execution:stage:task"))) {
      MDC.setContextMap(headers);
      assertEquals("[Scaled] [to 2]", events("stable", FAILED));
    }
    assertTrue(bridge.requests.stream().noneMatch(request -> request.has("fromDeck")));
  }

  @Test
  void marksAPlaceholderAsUnavailableUnderItsCachedApplication() throws Throwable {
    MDC.put(RequestContext.ORIGIN, "deck");
    assertEquals("[AgentDisconnected, Scaled] [<a>, to 2]", events("stable", "{'state':'STATE_PROGRESSING',"
        + "'notices':[{'reason':'AgentDisconnected','message':'<a>'}],'applicationRow':{'type':'pod','id':'1'}}"));
    JsonNode manifest = readManifest("prod", "web");
    assertEquals(List.of("false", "false", "false"), manifest.get("status").findValuesAsText("state"));
    assertEquals("`<a>`", manifest.at("/status/available/message").asText());
    assertEquals("pod/1", manifest.at("/moniker/app").asText());
  }

  @Test
  void holdsUntilANearFailureWithoutARegularSlot() throws Throwable {
    assertTrue(limiter.tryAcquire("x", "a") != null && limiter.tryAcquire("y", "a") != null);
    MDC.put("X-SPINNAKER-EXECUTION-ID", "execution:stage:task");
    bridge.execute = untilHeld(response("unstable", "{'reason':'crash loop','failsInMs':'3000'}"),
        response("unstable", FAILED));
    assertTrue(readManifest("prod", "web").at("/status/failed/state").asBoolean());
    assertEquals(List.of("0", "3250"), holds());

    bridge.requests.clear();
    MDC.put("X-SPINNAKER-EXECUTION-ID", "execution:other:task");
    bridge.execute = response("unstable", "{'reason':'crash loop','failsInMs':'8000'}");
    readManifest("prod", "web");
    readJob("prod");
    assertEquals(List.of("0", "0", ""), holds(), "the manifest fails first, but after Orca's next poll");

    bridge.requests.clear();
    MDC.put("X-SPINNAKER-EXECUTION-ID", "execution:job:task");
    readJob("prod");
    assertEquals(List.of("0", "", "8250", ""), holds(), "Orca sleeps longer between the reads of a Job");
  }

  @Test
  void addsTheReasonToAManifestAndOnlyWorsensItsStatus() throws Throwable {
    assertEquals("unstable: Waiting", manifestStatus("unstable", null));
    assertEquals("stable", manifestStatus("stable", REASON));
    assertEquals("stable", manifestStatus("stable", "{'state':'STATE_OF_A_LATER_RELEASE'}"));
    assertEquals("unstable: Waiting  \n• crash loop", manifestStatus("unstable", REASON));
    assertEquals("unstable: Waiting for pods", manifestStatus("unstable", "{'reason':'Waiting for pods'}"));
    assertEquals("stable; failed: Deadline exceeded  \n• crash loop", manifestStatus("failed", REASON));
    assertEquals("unstable: not ready", manifestStatus("stable", PROGRESSING));
    assertEquals("unstable: not ready; failed: Deadline exceeded  \n• not ready", manifestStatus("failed", PROGRESSING));
    assertEquals("unstable: crash loop; failed: crash loop", manifestStatus("stable", FAILED));
    assertEquals("unstable: Waiting  \n• crash loop; failed: crash loop", manifestStatus("unstable", FAILED));
    assertEquals(Set.of("0"), Set.copyOf(holds()), "reads without an execution ID are never held");
  }

  @Test
  void addsLogLinesAsText() throws Throwable {
    assertEquals("unstable: Waiting  \n• crash loop  \n• Container log:  \n| starting  \n| `<b>$ {x}`",
        manifestStatus("unstable", "{'reason':'crash loop','logLines':['starting','<b>${x}']}"));
  }

  /** From 2026.4 on, Orca joins the lines of a failed status, and Deck shows the result as plain text. */
  @Test
  void failureIsReadableAsOneLineOfPlainText() throws Throwable {
    String health = "{'state':'STATE_FAILED','reason':'a: containers [web] -> crash loop\\nb: no node',"
        + "'logLines':['[ERROR] a < b && c','- exit 1\\nbye'],'rollout':{'id':'1f',%s}}";
    String causes = "a: containers [web] -> crash loop • b: no node • Container log: | [ERROR] a < b && c | - exit 1 "
        + "| bye • ";
    assertEquals(causes + "Open rollout 1f in the Fairlead console: <https://example.com/1f>",
        joinedFailure(String.format(health, "'url':'https://example.com/1f'")));
    assertEquals(causes + "For details, run: fairlead group status shops --rollout 1f",
        joinedFailure(String.format(health, "'command':'fairlead group status shops --rollout 1f'")));
  }

  private String joinedFailure(String health) throws Throwable {
    return manifestStatus("stable", health).split("; failed: ")[1].replaceAll("\\s+", " ");
  }

  @Test
  void addsTheReasonToAJobAndOnlyWorsensItsState() {
    assertEquals("Running, null, null", jobStatus("unstable", null));
    assertEquals("Succeeded, null, null", jobStatus("stable", REASON));
    assertEquals("Running, null, crash loop", jobStatus("unstable", REASON));
    assertEquals("Running, null, not ready", jobStatus("stable", PROGRESSING));
    assertEquals("Failed, HealthCheckFailed, crash loop", jobStatus("unstable", FAILED));
    assertEquals("Failed, HealthCheckFailed, crash loop", jobStatus("stable", FAILED));
    assertEquals("Failed, BackoffLimitExceeded, Limit reached  \n• not ready", jobStatus("failed", PROGRESSING));
    assertEquals("Failed, BackoffLimitExceeded, Limit reached  \n• crash loop", jobStatus("failed", FAILED));
    assertSame(otherProvider, controller.jobProviders.get(1));
  }

  @Test
  void holdsAPendingManifestOutsideTheRequestQueue() throws Throwable {
    MDC.put(RequestContext.EXECUTION, "execution:stage:1");
    bridge.execute = untilHeld(response("stable", PROGRESSING), response("stable", null));
    JsonNode manifest = readManifest("prod", "web");
    assertTrue(manifest.at("/status/stable/state").asBoolean());
    assertEquals("[]", manifest.get("warnings").toString());
    assertEquals(List.of("0", "5000"), holds());
    assertEquals(1, queue.reads);
  }

  @Test
  void holdsOnlyTheGetOfARunningJob() {
    MDC.put(RequestContext.EXECUTION, "execution:stage:1");
    bridge.execute = untilHeld(response("unstable", null), response("stable", null));
    assertEquals(JobState.Succeeded, readJob("prod").getJobState());
    assertEquals(List.of("0", "", "5000", ""), holds());
  }

  @Test
  void doesNotHoldFinishedResources() throws Throwable {
    MDC.put(RequestContext.EXECUTION, "execution:stage:1");
    manifestStatus("stable", null);
    manifestStatus("unstable", FAILED);
    jobStatus("failed", null);
    assertEquals(List.of("0", "0", "0", ""), holds());
  }

  @Test
  void propagatesTheFailureOfAHeldReadAndFreesItsSlot() {
    bridge.execute = untilHeld(response("unstable", null), FakeBridge.error("unavailable"));
    for (int i = 0; i < 3; i++) {
      MDC.put(RequestContext.EXECUTION, "execution:stage:" + i);
      assertThrows(IllegalStateException.class, () -> readManifest("prod", "web"));
    }
  }

  @Test
  void leavesOtherAccountsListsAndStagePlanningUnchanged() throws Throwable {
    bridge.execute = response("unstable", FAILED);
    MDC.put(RequestContext.EXECUTION, "execution:stage:1");
    readManifest("stock", "web");
    readJob("stock");
    assertEquals("unstable", controller.requestQueue.execute("prod", () -> kubectl("prod", "get replicaSet")));
    kubectl("prod", "get deployment web");
    MDC.put(RequestContext.EXECUTION, "execution:stage");
    assertEquals("unstable: Waiting", manifestStatus("unstable", FAILED));
    assertEquals(List.of("", "", "", "", "", ""), holds());
  }

  String warnings(String executionId, String name, String health) throws Throwable {
    MDC.put(RequestContext.EXECUTION, executionId);
    bridge.execute = response("unstable", health);
    return readManifest("prod", name).get("warnings").toString();
  }

  @Test
  void addsAWarningOnlyWhenTheReasonChanges() throws Throwable {
    assertEquals("[\"deployment web: crash loop\"]", warnings("e:s:1", "web", REASON));
    assertEquals("[]", warnings("e:s:1", "web", "{'reason':'crash loop','logLines':['new line']}"));
    assertEquals("[]", warnings("e:s:1", "web", null));
    assertEquals("[\"deployment web: not ready\"]", warnings("e:s:1", "web", PROGRESSING));
    assertEquals("[\"deployment db: not ready\"]", warnings("e:s:1", "db", PROGRESSING));
    assertEquals("[\"deployment web: not ready\"]", warnings("other:s:1", "web", PROGRESSING));
    assertEquals("[]", warnings("", "web", REASON));
  }

  @Test
  void keepsFailingCheckedReadsAfterLinkageError() throws Throwable {
    assertThrows(ExecutionException.class, () -> controller.requestQueue.execute("prod", () -> {
      throw new NoSuchMethodError("gone");
    }));

    assertThrows(IllegalStateException.class, () -> controller.requestQueue.execute("prod", () -> "stable"));
    assertEquals("stable", controller.requestQueue.execute("stock", () -> "stable"));
  }

  @Test
  void warnsAndFailsReadWithUnsupportedClasses() throws Throwable {
    var unsupported = new Object() {
      final Object requestQueue = queue;
      final Object jobProviders = otherProvider;
    };
    interceptor.installForManifests(unsupported, null);
    interceptor.installForJobs(unsupported);
    assertSame(queue, unsupported.requestQueue);
    assertSame(otherProvider, unsupported.jobProviders);
    bridge.execute = response("unstable", FAILED);
    for (int read = 0; read < 2; read++) {
      Exception failure = assertThrows(IllegalStateException.class,
          () -> controller.requestQueue.execute("prod", () -> kubectl("prod", "get deployment web")));
      assertTrue(failure.getMessage().contains("health is unknown"), failure.getMessage());
    }
    assertNull(controller.requestQueue.execute("prod", () -> null));

    List<String> warnings = selfCheck.warnings();
    assertEquals(3, warnings.size(), warnings.toString());
    assertTrue(warnings.get(0).contains("no request queue"), warnings.get(0));
    assertTrue(warnings.get(1).contains("no list of job providers"), warnings.get(1));
    assertTrue(warnings.get(2).contains("cannot extend java.lang.String"), warnings.get(2));
  }
}
