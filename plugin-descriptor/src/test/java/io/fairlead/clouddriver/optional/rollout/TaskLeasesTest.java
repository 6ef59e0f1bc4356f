package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.data.task.InMemoryTaskRepository;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.optional.shared.SplitService;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

class TaskLeasesTest {
  FakeBridge bridge;
  volatile JsonNode lastSync;

  @BeforeEach
  void start(@TempDir Path dir) throws IOException {
    bridge = new FakeBridge(dir);
    bridge.handle("SyncTasks", request -> {
      lastSync = request;
      return "{}";
    });
  }

  @AfterEach
  void stop() {
    bridge.close();
  }

  @Test
  void handsOverEvenIfTasksCannotBeListed() throws ReflectiveOperationException {
    var processor = new Object() {
      final TaskRepository tasks = new InMemoryTaskRepository();
    };
    TaskLeases leases = new TaskLeases(new BridgeClient(bridge.settings()), true);
    leases.install(processor, (lease, takeover) -> {});
    TaskLease lease = leases.newLease();
    Task task = (Task) leases.start(lease, () -> processor.tasks.create("ORCHESTRATION", "started"));
    lease.isResumable = true;
    assertThrows(IllegalStateException.class, () -> leases.handOver(Proxies.wrap(TaskRepository.class, (m, a) -> {
      throw new IllegalStateException("the query failed");
    })));
    assertEquals(task.getId(), lastSync.path("released").path(0).asText());
  }

  @Test
  void takesOverTasksOnlyInServicesThatRunOperations() {
    Map.of("local spin-clouddriver-5d-x", true, "rw,local spin-clouddriver-rw-5d-x", true, "ro,local host", false,
        "ro-deck host", false, "caching host", false, "local clouddriver-ro-deck-5d-x", false,
        "local clouddriver-rome-5d-x", true).forEach((service, takesOver) -> {
          StandardEnvironment env = new StandardEnvironment();
          env.getPropertySources().addFirst(new MapPropertySource("test",
              Map.of("spring.profiles.active", service.split(" ")[0], "HOSTNAME", service.split(" ")[1])));
          new TaskLeases(new BridgeClient(bridge.settings()), SplitService.runsOperations(env)).sync();
          assertEquals(takesOver, lastSync.path("claim").asBoolean(), service);
        });
  }
}
