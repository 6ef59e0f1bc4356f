package io.fairlead.clouddriver.core.cache;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.cats.agent.Agent;
import com.netflix.spinnaker.credentials.Credentials;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Subclasses;
import io.fairlead.clouddriver.core.commands.PollScope;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Wraps the caching agents that poll agent accounts in polling mode, so that a failed poll never empties the views.
 *
 * <p>Clouddriver evicts everything that a poll did not return. It also treats two kinds of failure as an empty result:
 * a failed namespace list, and any list whose error contains "forbidden", such as a proxy's response to a disconnected
 * agent. Both become exceptions here and in {@code AgentJobExecutor}, and Clouddriver then keeps its cache.
 */
public final class Polls {
  private static final Pattern CUSTOM_KIND = Pattern.compile("/CustomKubernetes\\((.+)\\)\\[");

  /** Returns the protocol's {@code Account} message with a name, or null. */
  private final Function<String, JsonNode> findAccount;

  public Polls(Function<String, JsonNode> findAccount) {
    this.findAccount = findAccount;
  }

  /** Returns a proxy for the bean that creates the caching agents of an account. The bean has no interface. */
  public Object wrapDispatcher(Object dispatcher) {
    return Subclasses.afterCall(dispatcher, Set.of(Clouddriver.BUILD_CACHING_AGENTS),
        (arguments, agents) -> wrapAgents((Credentials) arguments[0], (Collection<?>) agents));
  }

  private Collection<?> wrapAgents(Credentials account, Collection<?> agents) {
    if (agents.isEmpty() || !Clouddriver.usesAgent(account)) {
      return agents;
    }
    JsonNode message = findAccount.apply(account.getName());
    List<Object> wrapped = new ArrayList<>();
    for (Object agent : agents) {
      if (message == null || !isForDiscoveredKind((Agent) agent, message)) {
        wrapped.add(Proxies.wrapAll(agent, (method, arguments) -> method.getName().equals("loadData")
            ? poll(account, agent, method, arguments) : method.invoke(agent, arguments)));
      }
    }
    return wrapped;
  }

  /**
   * Reports whether a caching agent exists only because a list that is not compact has all custom kinds in the account.
   * Clouddriver has another caching agent for undeclared kinds, and its scheduler takes a lock for each caching agent.
   */
  private static boolean isForDiscoveredKind(Agent agent, JsonNode account) {
    Matcher kind = CUSTOM_KIND.matcher(agent.getAgentType());
    if (!kind.find()) {
      return false;
    }
    for (JsonNode declared : account.path("declaredCustomKinds")) {
      if (declared.asText().equalsIgnoreCase(kind.group(1))) {
        return false;
      }
    }
    return true;
  }

  private static Object poll(Credentials account, Object agent, Method loadData, Object[] arguments)
      throws ReflectiveOperationException {
    requireNamespaces(account);
    try (PollScope scope = PollScope.enter()) {
      Object result = loadData.invoke(agent, arguments);
      scope.requireComplete();
      requireNamespaces(account); // Clouddriver refreshes the namespaces in the background.
      return result;
    }
  }

  private static void requireNamespaces(Credentials account) {
    if (Clouddriver.loadNamespaces(account).isEmpty()) {
      throw new IllegalStateException("Fairlead: keeping the cached resources of account \"" + account.getName()
          + "\" because its namespaces are unknown");
    }
  }
}
