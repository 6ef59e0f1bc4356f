package io.fairlead.clouddriver.core.accounts;

import static io.fairlead.clouddriver.core.accounts.AccountSourceTest.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The fake bridge accepts the account stream, and is silent until a test gives it a list. */
class HungBridgeTest {
  @TempDir Path dir;
  FakeBridge bridge;
  BridgeClient client;
  AccountWatcher accounts;

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    bridge.handle("ListNamespaces", request -> "{}");
    client = new BridgeClient(bridge.settings());
    accounts = new AccountWatcher(client, bridge.settings());
    accounts.awaitInitialList();
  }

  @AfterEach
  void stop() {
    accounts.destroy();
    bridge.close();
  }

  @Test
  void sendsNoCommandAfterTheStartupWait() {
    Duration timeout = Duration.ofSeconds(20);
    AgentJobExecutor executor = new AgentJobExecutor(null, client, timeout, timeout);
    for (int i = 0; i < 100; i++) {
      JobResult<String> result = executor.runJob(new JobRequest(List.of("agent://a" + i, "get", "namespace")));
      assertEquals(JobResult.Result.FAILURE, result.getResult());
      assertTrue(result.getError().contains("is not responding"), result.getError());
    }
    assertFalse(bridge.requests.stream().anyMatch(request -> request.has("arguments")));
  }

  @Test
  void resumesCallsWhenTheBridgeResponds() throws Exception {
    IOException failure = assertThrows(IOException.class, this::callBridge);
    assertTrue(BridgeClient.isUnavailable(failure), "a task must wait for the bridge");

    bridge.accountLists.add(FakeBridge.list(false));
    eventually(() -> bridge.statusCalls.get() > 0);
    callBridge();
  }

  @Test
  void resumesCallsWhenTheBridgeExits() throws Exception {
    bridge.stop();
    eventually(() -> assertThrows(IOException.class, this::callBridge).getMessage().contains("unreachable"));
  }

  void callBridge() throws IOException {
    client.call("ListNamespaces", Map.of(), Duration.ofSeconds(20));
  }
}
