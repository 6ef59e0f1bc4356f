package io.fairlead.clouddriver.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.sun.net.httpserver.HttpServer;
import io.fairlead.clouddriver.core.BridgeClient;
import io.fairlead.clouddriver.core.FakeBridge;
import io.fairlead.clouddriver.core.RequestContext;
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
        + "'clouddriverTask':'t'}")), report);
  }

  @Test
  void doesNotConfirmOverdueStageNearItsTimeout() throws Exception {
    String execution = "{'id':'e','status':'RUNNING','stages':[{'id':'other','status':'RUNNING','startTime':1},"
        + "{'id':'s','status':'RUNNING','startTime':" + System.currentTimeMillis()
        + ",'tasks':[{'id':'2','status':'SUCCEEDED'}],'context':{'stageTimeoutMs':LIMIT}}]}";
    responses.put("/pipelines/e", execution.replace("LIMIT", "5000"));
    listStageOf("ada");
    String status = bridge.stageReports.take().path("submitTaskStatus").asText();
    assertEquals("", status);
    responses.put("/pipelines/e", execution.replace("LIMIT", "600000"));
    while (status.isEmpty()) {
      status = bridge.stageReports.take().path("submitTaskStatus").asText();
    }
    assertEquals("SUCCEEDED", status);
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

  @Test
  void doesNotConfirmAStageWhoseParentHasTimedOut() throws Exception {
    OrcaClient orca = new OrcaClient(address, url -> new OkHttpClient());
    ObjectNode query = BridgeClient.JSON.createObjectNode().put("executionId", "e").put("user", "ada")
        .put("stageId", "s").put("submitTaskId", "2");
    String running = "'status':'RUNNING','startTime':" + (System.currentTimeMillis() - 2000);
    for (String expired : new String[] {"parent", "other"}) {
      responses.put("/pipelines/e", "{'id':'e','status':'RUNNING','stages':[{'id':'next','startTime':null},"
          + "{'id':'" + expired + "'," + running + ",'context':{'stageTimeoutMs':1000}},"
          + "{'id':'s','parentStageId':'parent'," + running + ",'tasks':[{'id':'2','status':'SUCCEEDED'}]}]}");
      assertEquals(expired.equals("other"), orca.readStage(query).containsKey("submitTaskStatus"));
    }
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

  @Test
  void doesNotCountAnExecutionWindowTowardTimeouts() throws Exception {
    for (int minutes : new int[] {1, 60}) {
      long openedAt = System.currentTimeMillis() - Duration.ofMinutes(minutes).toMillis();
      responses.put("/pipelines/e", "{'id':'e','status':'RUNNING','stages':["
          + "{'parentStageId':'s','type':'restrictExecutionDuringTimeWindow','startTime':1,'endTime':" + openedAt + "},"
          + "{'id':'s','status':'RUNNING','startTime':1,'context':{'stageTimeoutMs':7200000},"
          + "'tasks':[{'id':'2','status':'SUCCEEDED'},{'status':'RUNNING','startTime':" + openedAt + "}]}]}");
      assertEquals(minutes == 1, isConfirmed());
    }
  }
}
