package io.fairlead.clouddriver.optional.fiat;

import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.client.StatusRequest;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.IOException;
import java.util.Map;

/** Connects the lookup of users and the {@link FiatMonitor} to Clouddriver's Fiat client. */
public final class FiatPart implements Part {
  private final Core core;
  private final UserAccess userAccess;
  private final FiatMonitor monitor;

  public FiatPart(PartContext context) {
    this.core = context.core;
    this.userAccess = new UserAccess(core::isGroup);
    this.monitor = new FiatMonitor(core.bridge, userAccess::isFiatEnabled, this::createClient, FiatMonitor.INTERVAL);
    context.provide(UserAccess.class, userAccess);
    context.addService("fairleadFiatMonitor", () -> monitor);
  }

  private FiatClient createClient() throws IOException {
    return new FiatClient(core.environment.getProperty("services.fiat.base-url", ""),
        address -> core.clouddriver.httpClient("fiat", address));
  }

  @Override
  public void extend(Object bean) {
    userAccess.observeBean(bean);
    switch (bean.getClass().getName()) {
      case Clouddriver.MANIFEST_CONTROLLER:
        propagateUser(bean, "requestQueue");
        break;
      case Clouddriver.MANIFEST_PROVIDER:
        propagateUser(bean, "executorService");
        break;
      default:
    }
  }

  private void propagateUser(Object bean, String executorField) {
    if (!userAccess.propagateThrough(bean, executorField)) {
      core.selfCheck.addWarning(bean.getClass().getName() + " has no " + executorField
          + ", so reads of groups with restricted members may be denied");
    }
  }

  @Override
  public void reportMissingHooks() {
    if (!userAccess.hasFiatClient()) {
      core.selfCheck.addWarning("this Clouddriver has no Fiat client, so the plugin cannot look up roles, and all "
          + "users are denied access to groups with restricted members");
    }
  }

  @Override
  public void addToCommand(String account, boolean isReadOnly, Map<String, Object> request) {
    Map<String, Object> access = userAccess.lookUp(account);
    request.put("access", isReadOnly ? UserAccess.forRead(access) : access);
  }

  @Override
  public void addToStatus(StatusRequest request) {
    request.selfCheck.put("fiatEnabled", userAccess.isFiatEnabled());
    request.selfCheck.put("fiatFallback", userAccess.isFallbackEnabled());
    request.selfCheck.putAll(monitor.toMessage());
  }
}
