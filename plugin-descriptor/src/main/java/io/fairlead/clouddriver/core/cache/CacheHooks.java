package io.fairlead.clouddriver.core.cache;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.Beans;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.util.Arrays;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.core.env.Environment;

/** Connects this package to Clouddriver's cleanup job and to its dispatcher of caching agents. */
public final class CacheHooks {
  private static final Logger log = LoggerFactory.getLogger(CacheHooks.class);

  private final DefaultListableBeanFactory beans;
  private final BridgeClient bridge;
  private final SelfCheck selfCheck;
  private final Function<String, JsonNode> findAccount;
  private volatile boolean protectsPolls;
  private volatile boolean guardsCleanup;

  /** {@code findAccount} returns the protocol's {@code Account} message with a name, or null. */
  public CacheHooks(DefaultListableBeanFactory beans, BridgeClient bridge, SelfCheck selfCheck,
      Function<String, JsonNode> findAccount) {
    this.beans = beans;
    this.bridge = bridge;
    this.selfCheck = selfCheck;
    this.findAccount = findAccount;
  }

  public void registerBeans() {
    Beans.register(beans, "fairleadAnchors", CleanupGuard.class, () -> new CleanupGuard(bridge));
  }

  /** Returns a proxy for the cleanup job or the dispatcher, and any other bean unchanged. */
  public Object wrap(Object bean) {
    switch (bean.getClass().getName()) {
      case Clouddriver.UNKNOWN_AGENT_CLEANUP:
        return wrapCleanup(bean);
      case Clouddriver.CACHING_AGENT_DISPATCHER:
        return wrapDispatcher(bean);
      default:
        return bean;
    }
  }

  private Object wrapCleanup(Object cleanup) {
    Object proxy = beans.getBean(CleanupGuard.class).wrap(cleanup);
    guardsCleanup = true;
    return proxy;
  }

  private Object wrapDispatcher(Object dispatcher) {
    try {
      Object proxy = new Polls(findAccount).wrapDispatcher(dispatcher);
      protectsPolls = Arrays.stream(dispatcher.getClass().getMethods())
          .anyMatch(method -> method.getName().equals(Clouddriver.BUILD_CACHING_AGENTS));
      return proxy;
    } catch (RuntimeException e) {
      log.warn("Fairlead: cannot extend {}", Clouddriver.CACHING_AGENT_DISPATCHER, e);
      return dispatcher;
    }
  }

  /** Warns if a job that can evict the rows of agent accounts runs unprotected. */
  public void reportMissingHooks() {
    boolean pollsAgentAccounts = !selfCheck.usesSqlCache();
    if (pollsAgentAccounts && !protectsPolls) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.CACHING_AGENT_DISPATCHER
          + ", so a disconnected agent can empty the views of its accounts");
    }

    boolean runsCleanup = selfCheck.usesSqlCache() && CleanupGuard.isCleanupEnabled(beans.getBean(Environment.class));
    if (runsCleanup && !guardsCleanup) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.UNKNOWN_AGENT_CLEANUP + ", so that job deletes "
          + "the cached resources of agent accounts; set " + CleanupGuard.CLEANUP_SETTING + " to false");
    }
  }
}
