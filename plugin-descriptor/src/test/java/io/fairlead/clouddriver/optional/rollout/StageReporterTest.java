package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.sun.net.httpserver.HttpServer;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import okhttp3.OkHttpClient;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.MDC;

@Timeout(60)
class StageReporterTest {
  private static final String SECRET = "hunter2";
  private static final String EXECUTION = "{'id':'e','status':'CANCELED','canceled':true,'canceledBy':'bob','stages':["
      + "{'id':'other','context':{'exception':'text','kato.last.task.id':null}},"
      + "{'id':'s','status':'TERMINAL','tasks':[{'id':'2','status':'SUCCEEDED'},{'id':'3','status':'TERMINAL'}],"
      + "'context':{'manifests':['" + SECRET.repeat(500_000) + "'],'kato.last.task.id':{'id':'t'},"
      + "'exception':{'exceptionType':'TimeoutException'}}}]}";

  private final Map<String, String> responses = new ConcurrentHashMap<>(Map.of("/pipelines", "[]"));
  private final BlockingQueue<String> results = new LinkedBlockingQueue<>();
  private volatile String address = "";
  private HttpServer fakeOrca;
  private FakeBridge bridge;
  private StageReporter reporter;

  @BeforeEach
  void start(@TempDir Path dir) throws IOException {
    fakeOrca = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    fakeOrca.createContext("/", e -> {
      String path = e.getRequestURI().getPath();
      boolean denied = path.endsWith("/e") && !"ada".equals(e.getRequestHeaders().getFirst(RequestContext.USER));
      e.sendResponseHeaders(denied ? 403 : responses.containsKey(path) ? 200 : 404, 0);
      e.getResponseBody().write(json(responses.getOrDefault(path, SECRET)).getBytes(StandardCharsets.UTF_8));
      e.close();
    });
    fakeOrca.start();
    address = "http://user:" + SECRET + "@127.0.0.1:" + fakeOrca.getAddress().getPort();
    bridge = new FakeBridge(dir);
    OkHttpClient http = new OkHttpClient.Builder().addInterceptor(chain -> {
      throw new IOException("an interceptor could log " + SECRET);
    }).build();
    reporter = new StageReporter(new BridgeClient(bridge.settings()), () -> new OrcaClient(address, url -> http),
        results::add, Duration.ofMillis(10));
    reporter.afterSingletonsInstantiated();
  }

  @AfterEach
  void stop() {
    MDC.clear();
    reporter.destroy();
    bridge.close();
    fakeOrca.stop(0);
  }

  private static String json(String text) {
    return text.replace('\'', '"');
  }

  private void listStageOf(String user) {
    bridge.overdueStages = json("{'hasGroups':true,'stages':[{'rolloutId':'r','executionId':'e','stageId':'s',"
        + "'submitTaskId':'2','user':'" + user + "'}]}");
  }

  private void awaitResult(String pattern) throws InterruptedException {
    String result;
    do {
      result = results.take();
      assertFalse(result.contains(SECRET), result);
    } while (!result.matches(pattern));
  }

  private void assertReported() throws Exception {
    ObjectNode report = (ObjectNode) bridge.stageReports.take();
    assertFalse(report.remove("ageMs").isNull());
    assertEquals(BridgeClient.JSON.readTree(json("{'rolloutId':'r','executionStatus':'CANCELED','canceled':true,"
        + "'canceledBy':'bob','stageStatus':'TERMINAL','timedOut':true,'submitTaskStatus':'SUCCEEDED',"
        + "'clouddriverTask':'t','timeline':{'stageId':'s','stages':[]}}")), report);
  }

  @Test
  void reportsTheTimesOfRunningStagesAndOfChildren() throws Exception {
    responses.put("/pipelines/e", "{'id':'e','status':'RUNNING','stages':[{'id':'next','startTime':null},"
        + "{'id':'parent','type':'deploy','status':'RUNNING','startTime':1,'context':{'stageTimeoutMs':'9000'}},"
        + "{'id':'w','parentStageId':'s','type':'window','status':'SUCCEEDED','startTime':2,'endTime':3},"
        + "{'id':'s','parentStageId':'parent','status':'RUNNING','startTime':2,'context':{'stageTimeoutMs':'soon'},"
        + "'tasks':[{'id':'2','status':'SUCCEEDED','startTime':4},{'id':'3','status':'RUNNING','startTime':5}]}]}");
    listStageOf("ada");
    assertEquals(BridgeClient.JSON.readTree(json("{'stageId':'s','stages':["
        + "{'id':'parent','parentId':'','type':'deploy','status':'RUNNING','startTimeMs':1,'endTimeMs':0,"
        + "'timeoutMs':9000,'taskStartTimesMs':[]},"
        + "{'id':'w','parentId':'s','type':'window','status':'SUCCEEDED','startTimeMs':2,'endTimeMs':3,"
        + "'taskStartTimesMs':[]},"
        + "{'id':'s','parentId':'parent','type':'','status':'RUNNING','startTimeMs':2,'endTimeMs':0,"
        + "'taskStartTimesMs':[5]}]}")), bridge.stageReports.take().path("timeline"));
  }

  @Test
  void asksTheBridgeWhetherTheCallerIsWaiting() throws Exception {
    MDC.put(RequestContext.USER, "ada");
    MDC.put(RequestContext.EXECUTION, "e:s:3");
    responses.put("/pipelines/e", "{'id':'e','status':'RUNNING','stages':[{'id':'s','status':'RUNNING'}]}");
    bridge.stageCheckResponse = json("{'waiting':true}");
    awaitCallerStatus(Stages.Status.WAITING);
    assertEquals("s", bridge.stageChecks.take().path("timeline").path("stageId").asText());

    bridge.stageCheckResponse = "{}";
    assertEquals(Stages.Status.UNKNOWN, reporter.readCallerStatus());
    bridge.stop();
    assertEquals(Stages.Status.UNKNOWN, reporter.readCallerStatus());
    responses.put("/pipelines/e", "{'id':'e','status':'RUNNING','canceled':true,'stages':[]}");
    awaitCallerStatus(Stages.Status.STOPPED);
  }

  @Test
  void reportsThatACallerHasEndedOnlyIfOrcaConfirmsIt() {
    MDC.put(RequestContext.USER, "ada");
    MDC.put(RequestContext.EXECUTION, "e:s:3");
    assertEquals(false, reporter.hasCallerEnded());
    Map.of("'status':'RUNNING','stages':[{'id':'s','status':'RUNNING'},{'id':'t','status':'TERMINAL'}]", false,
        "'status':'PAUSED','stages':[{'id':'s','status':'PAUSED'}]", false,
        "'status':'RUNNING','stages':[{'id':'s','status':'FAILED_CONTINUE'}]", true,
        "'status':'RUNNING','canceled':true,'stages':[{'id':'s','status':'RUNNING'}]", true)
        .forEach((execution, hasEnded) -> {
          responses.put("/pipelines/e", "{'id':'e'," + execution + "}");
          assertEquals(hasEnded, reporter.hasCallerEnded(), execution);
        });
  }

  /** Retries, because the status is unknown if a call takes longer than its short timeout. */
  private void awaitCallerStatus(Stages.Status expected) throws InterruptedException {
    Stages.Status status = reporter.readCallerStatus();
    while (status == Stages.Status.UNKNOWN) {
      Thread.sleep(10);
      status = reporter.readCallerStatus();
    }
    assertEquals(expected, status);
  }

  @Test
  void reportsAdHocTaskAfterBridgeRestart() throws Exception {
    bridge.stop();
    responses.put("/tasks/e", "{'id':'e','execution':" + EXECUTION + "}");
    listStageOf("ada");
    bridge.start();
    assertReported();
  }

  @Test
  void reportsNothingUntilPipelineIsReadable() throws Exception {
    listStageOf("eve");
    awaitResult("rollout r: .*HTTP 403");
    listStageOf("ada");
    awaitResult(".*does not exist.*");
    responses.put("/pipelines/e", SECRET);
    awaitResult(".*not from Orca");
    responses.put("/pipelines/e", "{'id':'other','status':'CANCELED','stages':[]}");
    awaitResult(".*not the requested execution");
    responses.put("/pipelines/e", EXECUTION.substring(0, 1000));
    awaitResult(".*incomplete.*");
    assertNull(bridge.stageReports.peek());
    responses.put("/pipelines/e", EXECUTION);
    assertReported();
    awaitResult("");
  }

  @Test
  void probesOrcaBeforeAnyRollout() throws Exception {
    String valid = address;
    address = "";
    bridge.overdueStages = json("{'hasGroups':true}");
    awaitResult("services.orca.baseUrl is not set.*");
    address = "not a URL";
    awaitResult(".*not an HTTP or HTTPS URL.*");
    address = valid;
    awaitResult("");
    responses.clear();
    awaitResult(".*HTTP 404");
    fakeOrca.stop(0);
    awaitResult(".*ConnectException.*");
    assertNull(bridge.stageReports.peek());
  }

  private boolean isConfirmed() throws IOException {
    return new OrcaClient(address, url -> new OkHttpClient()).readStage(BridgeClient.JSON.readTree(
        json("{'executionId':'e','user':'ada','stageId':'s','submitTaskId':'2'}"))).containsKey("submitTaskStatus");
  }

  @Test
  void doesNotConfirmAStageThatRunsOnlyInAReplica() throws Exception {
    responses.put("/pipelines/e", "{'id':'e','type':'PIPELINE','status':'RUNNING','stages':["
        + "{'id':'s','status':'RUNNING','tasks':[{'id':'2','status':'SUCCEEDED'}]}]}");
    assertFalse(isConfirmed());
    String running = "RUNNING false [s RUNNING]";
    for (String primary : new String[] {running, "RUNNING true [s RUNNING]", "PAUSED false [s RUNNING]",
        "RUNNING false [s TERMINAL],[other RUNNING]"}) {
      responses.put("/pipelines/e/evaluateExpression", "{'result':'" + primary + "'}");
      assertEquals(primary.equals(running), isConfirmed(), primary);
    }
  }
}
