package io.fairlead.clouddriver.core.commands;

import static io.fairlead.clouddriver.core.base.Fuzz.SLOW_INPUTS;
import static io.fairlead.clouddriver.core.base.Fuzz.fuzz;
import static io.fairlead.clouddriver.core.base.Fuzz.mutate;
import static io.fairlead.clouddriver.core.base.Fuzz.randomResponse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.jobs.JobExecutionException;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ExecutorFuzzTest {
  @TempDir Path dir;

  @Test
  void returnsResultForAnyCommandAndResponse() throws Exception {
    try (FakeBridge bridge = new FakeBridge(dir)) {
      AgentJobExecutor executor = new AgentJobExecutor(null, new BridgeClient(bridge.settings()),
          Duration.ofSeconds(20), BridgeClient.IDLE_TIMEOUT);
      fuzz(SLOW_INPUTS, (random, n) -> {
        byte[] response = randomResponse(random);
        bridge.execute = (request, out) -> out.write(response);
        List<String> command = new ArrayList<>(List.of("agent://" + mutate(random, "prod", "")));
        for (int words = random.nextInt(6); words > 0; words--) {
          command.add(random.nextInt(20) == 0 ? null
              : mutate(random, "get", "delete", "-o", "--namespace", "rollout", "history", "namespace", ""));
        }
        try {
          JobResult<String> result = executor.runJob(new JobRequest(command));
          assertNotNull(result.getResult());
          assertNotNull(result.getOutput());
          assertNotNull(result.getError());
        } catch (JobExecutionException e) {
          assertTrue(command.contains("delete"), command + " ends in an exception: " + e);
        }
        bridge.requests.clear();
        bridge.secrets.clear();
        bridge.callers.clear();
      });
    }
  }
}
