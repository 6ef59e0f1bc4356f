package io.fairlead.clouddriver.core.accounts;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.cats.agent.Agent;
import com.netflix.spinnaker.cats.agent.AgentExecution;
import com.netflix.spinnaker.cats.agent.ExecutionInstrumentation;
import com.netflix.spinnaker.cats.provider.ProviderRegistry;
import io.fairlead.clouddriver.core.accounts.PollTracker.Result;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class PollTrackerTest {
  private static final String NAME = "prod/KubernetesCoreCachingAgent[1/1]";

  private final Agent agent = new FakeAgent();
  private final List<Agent> agents = new ArrayList<>(List.of(agent));
  private final PollTracker tracker = new PollTracker(() -> agents);
  private final ExecutionInstrumentation listener = tracker.createListener();

  private static final class FakeAgent implements Agent {
    @Override
    public String getAgentType() {
      return NAME;
    }

    @Override
    public String getProviderName() {
      return "kubernetes";
    }

    @Override
    public AgentExecution getAgentExecution(ProviderRegistry registry) {
      return null;
    }
  }

  private void expectResult(Result result) {
    assertEquals(Map.of("prod", Map.of(NAME, result), "uncached", Map.of()),
        tracker.resultsOf(List.of("prod", "uncached")));
  }

  @Test
  void keepsTheBestResultUntilTheAccountIsLoadedAgain() {
    listener.executionStarted(agent);
    assertTrue(tracker.isRunning(NAME));
    expectResult(Result.RESULT_UNSPECIFIED);

    listener.executionFailed(agent, new IllegalStateException(), 1);
    assertFalse(tracker.isRunning(NAME));
    expectResult(Result.RESULT_FAILED);

    listener.executionCompleted(agent, 1);
    listener.executionFailed(agent, new IllegalStateException(), 1);
    expectResult(Result.RESULT_SUCCEEDED);

    agents.set(0, new FakeAgent());
    expectResult(Result.RESULT_UNSPECIFIED);
  }
}
