package io.fairlead.clouddriver.core.cache;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.cats.agent.Agent;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CleanupGuardTest {
  @TempDir Path dir;
  FakeBridge bridge;

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
  }

  @AfterEach
  void stop() {
    bridge.close();
  }

  public interface Cleanup {
    void run();

    String getAgentType();
  }

  @Test
  void cleanupSeesPlaceholdersAndRequiresFreshCompleteList() throws Exception {
    CleanupGuard guard = new CleanupGuard(new BridgeClient(bridge.settings()));
    List<String> seen = new ArrayList<>();
    Cleanup cleanup = (Cleanup) guard.wrap(new Cleanup() {
      @Override
      public void run() {
        Collection<Agent> agents = guard.getAgents();
        seen.add(agents.stream().map(Agent::getAgentType).collect(Collectors.joining(" ")));
        assertEquals(1, bridge.holdReleased.getCount(), "new accounts are held as long as it runs");
      }

      @Override
      public String getAgentType() {
        return "cleanup";
      }
    });
    assertEquals("cleanup", cleanup.getAgentType());
    bridge.heldList = FakeBridge.list(false, "a");
    cleanup.run();
    assertEquals(List.of(), seen);
    assertTrue(bridge.holdReleased.await(10, TimeUnit.SECONDS), "new accounts are let go");
    bridge.holdReleased = new CountDownLatch(1);
    bridge.heldList = FakeBridge.list(true, "a", "b");
    // The cleanup must not reuse an earlier list, but request a new one from the bridge.
    bridge.status = 503;
    cleanup.run();
    assertEquals(List.of(), seen);
    bridge.status = 200;
    cleanup.run();
    assertEquals(List.of("a/Core b/Core"), seen);
    assertEquals(Set.of(), guard.getAgents(), "schedulers would schedule them");
    assertTrue(bridge.holdReleased.await(10, TimeUnit.SECONDS), "new accounts are let go");
  }
}
