package io.fairlead.clouddriver.optional.fiat;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.fasterxml.jackson.databind.JsonNode;
import com.sun.net.httpserver.HttpServer;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import okhttp3.OkHttpClient;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class FiatMonitorTest {
  volatile int probeStatus = 200, syncStatus = 200;
  volatile boolean isEnabled = true;
  HttpServer fakeFiat;
  String address;
  FakeBridge bridge;
  FiatMonitor monitor;

  @BeforeEach
  void start(@TempDir Path dir) throws IOException {
    fakeFiat = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    fakeFiat.createContext("/", e -> {
      boolean isSync = e.getRequestMethod().equals("POST");
      e.sendResponseHeaders(isSync ? syncStatus : probeStatus, 0);
      e.getResponseBody().write((isSync ? "5" : "[]").getBytes(StandardCharsets.UTF_8));
      e.close();
    });
    fakeFiat.start();
    address = "http://127.0.0.1:" + fakeFiat.getAddress().getPort() + "/";
    bridge = new FakeBridge(dir);
    monitor = new FiatMonitor(new BridgeClient(bridge.settings()), () -> isEnabled,
        () -> new FiatClient(address, url -> new OkHttpClient()), Duration.ofMillis(10));
  }

  @AfterEach
  void stop() {
    monitor.destroy();
    bridge.close();
    fakeFiat.stop(0);
  }

  String probe(long millis, int status) {
    probeStatus = status;
    monitor.probe(Duration.ofMillis(millis).toNanos());
    return monitor.toMessage().getOrDefault("fiatError", "unknown");
  }

  @Test
  void reportsOnlyLastingFailures() {
    assertEquals("unknown", probe(0, 503));
    assertEquals("", probe(100, 200));
    assertEquals("", probe(200, 503));
    assertEquals("", probe(299, 503));
    assertEquals(address + ": HTTP 503", probe(300, 503));
    assertEquals("", probe(301, 200));
    isEnabled = false;
    assertEquals("unknown", probe(1000, 503));
  }

  @Test
  void reportsTheResultOfEachLeasedSync() throws InterruptedException {
    BlockingQueue<String> syncs = new LinkedBlockingQueue<>();
    BlockingQueue<JsonNode> results = new LinkedBlockingQueue<>();
    bridge.handle("ClaimRoleSync", request -> Objects.toString(syncs.poll(), "{}"));
    bridge.handle("ReportRoleSync", request -> {
      if (request.path("finished").asBoolean()) {
        results.add(request);
      }
      return "{}";
    });
    monitor.afterSingletonsInstantiated();
    for (int status : new int[] {503, 200}) {
      syncStatus = status;
      syncs.add("{\"id\":\"s" + status + "\"}");
      assertEquals(BridgeClient.JSON.valueToTree(Map.of("id", "s" + status, "finished", true,
          "error", status == 200 ? "" : address + ": HTTP 503")), results.take());
    }
  }
}
