package io.fairlead.clouddriver.core.cache;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.cats.agent.Agent;
import com.netflix.spinnaker.cats.agent.AgentDataType;
import com.netflix.spinnaker.cats.agent.CacheResult;
import com.netflix.spinnaker.cats.agent.CachingAgent;
import com.netflix.spinnaker.cats.agent.DefaultCacheResult;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutionException;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import com.netflix.spinnaker.credentials.Credentials;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PollsTest {
  /** A fake of both KubernetesNamedAccountCredentials and its KubernetesCredentials. */
  public static class FakeAccount implements Credentials {
    String executable = "agent://prod";
    List<String> namespaces = List.of("shop");

    @Override
    public String getName() {
      return "prod";
    }

    @Override
    public String getType() {
      return "kubernetes";
    }

    public FakeAccount getCredentials() {
      return this;
    }

    public String getKubectlExecutable() {
      return executable;
    }

    public List<String> getDeclaredNamespaces() {
      return namespaces;
    }
  }

  public static class FakeDispatcher {
    private final List<CachingAgent> agents;

    FakeDispatcher(List<CachingAgent> agents) {
      this.agents = agents;
    }

    public Collection<CachingAgent> buildAllCachingAgents(FakeAccount account) {
      return account == null ? List.of() : agents;
    }
  }

  private static final class FakeAgent implements CachingAgent {
    private final String type;
    private final Runnable poll;

    FakeAgent(String type, Runnable poll) {
      this.type = "prod/" + type + "[1/1]";
      this.poll = poll;
    }

    @Override
    public String getAgentType() {
      return type;
    }

    @Override
    public String getProviderName() {
      return "kubernetes";
    }

    @Override
    public Collection<AgentDataType> getProvidedDataTypes() {
      return List.of();
    }

    @Override
    public CacheResult loadData(ProviderCache cache) {
      poll.run();
      return new DefaultCacheResult(Map.of());
    }
  }

  @TempDir Path dir;
  FakeBridge bridge;
  AgentJobExecutor executor;
  final FakeAccount account = new FakeAccount();
  final List<JobResult<String>> results = new ArrayList<>();

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    executor = new AgentJobExecutor(null, new BridgeClient(bridge.settings()), Duration.ofSeconds(20),
        BridgeClient.IDLE_TIMEOUT);
  }

  @AfterEach
  void stop() {
    bridge.close();
  }

  List<CachingAgent> build(CachingAgent... agents) {
    Polls polls = new Polls(name -> BridgeClient.JSON.valueToTree(
        Map.of("declaredCustomKinds", List.of("cronTab.example.com"))));
    return new ArrayList<>(
        ((FakeDispatcher) polls.wrapDispatcher(new FakeDispatcher(List.of(agents)))).buildAllCachingAgents(account));
  }

  void listPods() {
    results.add(executor.runJob(new JobRequest(List.of("agent://prod", "-o", "json", "get", "pod"))));
  }

  void respond(String error, String exit) {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stdout", "{}");
      FakeBridge.frame(out, "stderr", error);
      FakeBridge.exit(out, exit);
    };
  }

  @Test
  void failsPollUnlessOnlyTheClusterDeniedIt() {
    CachingAgent agent = build(new FakeAgent("Core", this::listPods)).get(0);
    respond("the proxy responded with 403 Forbidden", "{\"code\":1}");
    assertTrue(assertThrows(JobExecutionException.class, () -> agent.loadData(null)).getMessage().contains("proxy"));
    assertTrue(bridge.requests.get(0).path("poll").asBoolean());

    listPods(); // Outside a poll, the same failure is a result.
    assertEquals(JobResult.Result.FAILURE, results.get(0).getResult());
    assertFalse(bridge.requests.get(1).has("poll"));

    respond("pods is forbidden", "{\"code\":1,\"denied\":true}");
    agent.loadData(null);
    assertEquals("{}", results.get(1).getOutput());

    bridge.stop();
    assertThrows(JobExecutionException.class, () -> agent.loadData(null));
  }

  @Test
  void failsPollEvenIfTheCachingAgentCatchesTheFailure() {
    CachingAgent agent =
        build(new FakeAgent("Core", () -> assertThrows(JobExecutionException.class, this::listPods))).get(0);
    respond("the agent is not connected", "{\"code\":1}");
    assertThrows(JobExecutionException.class, () -> agent.loadData(null));
  }

  @Test
  void failsPollIfNamespacesAreUnknownBeforeOrAfterIt() {
    CachingAgent losesNamespaces = build(new FakeAgent("Core", () -> account.namespaces = List.of())).get(0);
    assertThrows(IllegalStateException.class, () -> losesNamespaces.loadData(null));
    CachingAgent findsNamespaces = build(new FakeAgent("Core", () -> account.namespaces = List.of("shop"))).get(0);
    assertThrows(IllegalStateException.class, () -> findsNamespaces.loadData(null));
  }

  @Test
  void omitsAgentsOfDiscoveredKinds() {
    List<CachingAgent> agents = build(new FakeAgent("Core", null),
        new FakeAgent("CustomKubernetes(CronTab.example.com)", null),
        new FakeAgent("CustomKubernetes(Widget.example.com)", null));
    assertEquals(List.of("prod/Core[1/1]", "prod/CustomKubernetes(CronTab.example.com)[1/1]"),
        agents.stream().map(Agent::getAgentType).collect(Collectors.toList()));
    // The provider keeps its caching agents in a set.
    Set<CachingAgent> set = new HashSet<>(agents);
    assertTrue(agents.get(0).equals(agents.get(0)) && set.removeAll(agents) && set.isEmpty());
  }

  @Test
  void leavesBuiltInAccountsUnchanged() {
    account.executable = null;
    CachingAgent agent = new FakeAgent("CustomKubernetes(Widget.example.com)", null);
    assertSame(agent, build(agent).get(0));
  }
}
