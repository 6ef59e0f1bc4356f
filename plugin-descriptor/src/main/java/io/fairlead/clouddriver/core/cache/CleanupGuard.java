package io.fairlead.clouddriver.core.cache;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.cats.agent.Agent;
import com.netflix.spinnaker.cats.agent.AgentDataType;
import com.netflix.spinnaker.cats.agent.AgentExecution;
import com.netflix.spinnaker.cats.agent.CacheResult;
import com.netflix.spinnaker.cats.agent.CachingAgent;
import com.netflix.spinnaker.cats.provider.Provider;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import com.netflix.spinnaker.cats.provider.ProviderRegistry;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.io.IOException;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.core.env.Environment;

/**
 * Protects the bridge's cache rows from Clouddriver's SqlUnknownAgentCleanupAgent, which deletes, by ID alone, rows
 * whose caching agent belongs to no provider.
 *
 * <p>While the cleanup runs, this provider returns a placeholder for each caching agent that has rows. Only the
 * cleanup's thread sees the placeholders, because other callers would schedule and lock them. The cleanup runs only
 * with a list that the bridge has just read from the database. Until it finishes, accounts outside that list get no
 * rows, because another pod may have just added one.
 */
public final class CleanupGuard implements Provider {
  public static final String CLEANUP_SETTING = "sql.unknown-agent-cleanup-agent.enabled";
  private static final Logger log = LoggerFactory.getLogger(CleanupGuard.class);

  /** How long to wait for the bridge's account list. */
  private static final Duration LIST_TIMEOUT = Duration.ofSeconds(20);

  private final BridgeClient bridge;
  private final ThreadLocal<Set<Agent>> placeholders = ThreadLocal.withInitial(Set::of);

  public CleanupGuard(BridgeClient bridge) {
    this.bridge = bridge;
  }

  /** Reports whether a Clouddriver that has the SQL cache and these settings creates the cleanup job. */
  public static boolean isCleanupEnabled(Environment env) {
    return isTrue(env, CLEANUP_SETTING) && !isTrue(env, "sql.read-only");
  }

  private static boolean isTrue(Environment env, String key) {
    return Boolean.parseBoolean(env.getProperty(key, "false").trim());
  }

  /** Returns the Kubernetes provider's name, because Clouddriver creates a cache for each distinct name. */
  @Override
  public String getProviderName() {
    return Clouddriver.PROVIDER_NAME;
  }

  /** Returns a Set, so that the compiled method also implements an interface that has narrowed its return type. */
  @Override
  public Set<Agent> getAgents() {
    return placeholders.get();
  }

  private static Set<Agent> createPlaceholders(JsonNode list) {
    Set<Agent> agents = new LinkedHashSet<>();
    for (JsonNode account : list.path("accounts")) {
      Set<AgentDataType> types = new LinkedHashSet<>();
      account.path("types").forEach(t -> types.add(AgentDataType.Authority.AUTHORITATIVE.forType(t.asText())));
      account.path("cachingAgents").forEach(name -> agents.add(new PlaceholderAgent(name.asText(), types)));
    }
    return agents;
  }

  /** Returns a proxy for the cleanup bean. */
  public Object wrap(Object cleanup) {
    log.info("Fairlead: protecting agent accounts' cache rows from {}", cleanup.getClass().getSimpleName());
    return Proxies.wrapAll(cleanup, (method, arguments) ->
        method.getName().equals("run") && method.getParameterCount() == 0
            ? runGuarded(cleanup, method) : method.invoke(cleanup, arguments));
  }

  private Object runGuarded(Object cleanup, Method run) throws ReflectiveOperationException {
    try (BridgeClient.Stream hold = holdNewAccounts()) {
      return hold == null ? null : run.invoke(cleanup);
    } finally {
      placeholders.remove();
    }
  }

  /**
   * Exposes the placeholders of all accounts to this thread and holds new accounts until the returned stream is closed.
   * Returns null if the cleanup must not run.
   */
  private BridgeClient.Stream holdNewAccounts() {
    BridgeClient.Stream hold = null;
    try {
      hold = bridge.stream("HoldNewAccounts", Map.of(), LIST_TIMEOUT);
      JsonNode list = hold.next();
      if (list == null || !list.path("complete").asBoolean()) {
        throw new IOException("the bridge has not loaded all accounts");
      }
      placeholders.set(createPlaceholders(list));
      return hold;
    } catch (IOException e) {
      log.warn("Fairlead: postponing the cleanup of unknown caching agents' rows because the account list is incomplete ({})", e.getMessage());
      if (hold != null) {
        hold.close();
      }
      return null;
    }
  }

  private static final class PlaceholderAgent implements CachingAgent {
    private final String name;
    private final Set<AgentDataType> types;

    PlaceholderAgent(String name, Set<AgentDataType> types) {
      this.name = name;
      this.types = types;
    }

    @Override
    public String getAgentType() {
      return name;
    }

    @Override
    public String getProviderName() {
      return Clouddriver.PROVIDER_NAME;
    }

    @Override
    public Set<AgentDataType> getProvidedDataTypes() {
      return types;
    }

    @Override
    public CacheResult loadData(ProviderCache cache) {
      throw new UnsupportedOperationException(name + " does not run; the Fairlead bridge writes its cache rows");
    }

    @Override
    public AgentExecution getAgentExecution(ProviderRegistry registry) {
      return agent -> {};
    }
  }
}
