package io.fairlead.clouddriver.core.accounts;

import com.netflix.spinnaker.cats.agent.Agent;
import com.netflix.spinnaker.cats.agent.ExecutionInstrumentation;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Proxies;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.WeakHashMap;
import java.util.function.Supplier;

/** Records the polls of Kubernetes accounts in this replica. */
final class PollTracker {
  /** The protocol's {@code Polls.Result}. */
  enum Result { RESULT_UNSPECIFIED, RESULT_FAILED, RESULT_SUCCEEDED }

  private final Supplier<Collection<Agent>> scheduledAgents;
  // The fields below are guarded by this.
  /** Each load of an account creates new caching agents, so a result never outlasts the account's definition. */
  private final Map<Agent, Result> results = new WeakHashMap<>();
  /** The number of running polls by the name of the caching agent. */
  private final Map<String, Integer> running = new HashMap<>();

  /** scheduledAgents returns the Kubernetes caching agents that this replica may run. */
  PollTracker(Supplier<Collection<Agent>> scheduledAgents) {
    this.scheduledAgents = scheduledAgents;
  }

  /** Returns the listener for Clouddriver's scheduler. The parameters after the agent differ between releases. */
  ExecutionInstrumentation createListener() {
    return Proxies.implement(ExecutionInstrumentation.class, (method, arguments) -> {
      if (arguments != null && arguments[0] instanceof Agent) {
        record(method.getName(), (Agent) arguments[0]);
      }
      return null;
    });
  }

  private synchronized void record(String event, Agent agent) {
    if (!Clouddriver.PROVIDER_NAME.equals(agent.getProviderName())) {
      return;
    }
    switch (event) {
      case "executionStarted":
        running.merge(agent.getAgentType(), 1, Integer::sum);
        break;
      case "executionCompleted":
        results.put(agent, Result.RESULT_SUCCEEDED);
        endPoll(agent);
        break;
      case "executionFailed":
        results.putIfAbsent(agent, Result.RESULT_FAILED);
        endPoll(agent);
        break;
      default:
        break;
    }
  }

  private void endPoll(Agent agent) {
    running.computeIfPresent(agent.getAgentType(), (name, count) -> count == 1 ? null : count - 1);
  }

  synchronized boolean isRunning(String agentName) {
    return running.containsKey(agentName);
  }

  /** Returns the results of each named account, by the name of the caching agent. */
  Map<String, Map<String, Result>> resultsOf(Collection<String> accounts) {
    if (accounts.isEmpty()) {
      return Map.of();
    }
    Map<String, Map<String, Result>> byAccount = new HashMap<>();
    accounts.forEach(account -> byAccount.put(account, new TreeMap<>()));
    for (Agent agent : scheduledAgents.get()) {
      Map<String, Result> account = byAccount.get(accountOf(agent.getAgentType()));
      if (account != null) {
        account.put(agent.getAgentType(), resultOf(agent));
      }
    }
    return byAccount;
  }

  private synchronized Result resultOf(Agent agent) {
    return results.getOrDefault(agent, Result.RESULT_UNSPECIFIED);
  }

  /** Returns the account of a caching agent with a name such as "prod/KubernetesCoreCachingAgent[1/1]". */
  static String accountOf(String agentName) {
    return agentName.split("/", 2)[0];
  }
}
