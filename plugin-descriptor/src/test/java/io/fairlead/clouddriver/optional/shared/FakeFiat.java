package io.fairlead.clouddriver.optional.shared;

import com.netflix.spectator.api.NoopRegistry;
import com.netflix.spinnaker.fiat.model.UserPermission;
import com.netflix.spinnaker.fiat.model.resources.Account;
import com.netflix.spinnaker.fiat.model.resources.Role;
import com.netflix.spinnaker.fiat.shared.FiatClientConfigurationProperties;
import com.netflix.spinnaker.fiat.shared.FiatPermissionEvaluator;
import com.netflix.spinnaker.fiat.shared.FiatService;
import com.netflix.spinnaker.fiat.shared.FiatStatus;
import com.netflix.spinnaker.kork.dynamicconfig.DynamicConfigService;
import io.fairlead.clouddriver.core.base.Proxies;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** A fake Fiat server behind Spinnaker's real Fiat client, without its cache and retries. */
public final class FakeFiat {
  public static final String ADMIN_ROLE = "admins";

  /** The role of each user. A request for any other user fails. */
  public final Map<String, String> roles = new ConcurrentHashMap<>();
  public final Set<Account> accounts = ConcurrentHashMap.newKeySet();
  public final FiatClientConfigurationProperties settings = new FiatClientConfigurationProperties();

  public FakeFiat() {
    settings.setEnabled(true);
    settings.getCache().setExpiresAfterWriteSeconds(0);
    settings.getRetry().setMaxBackoffMillis(0);
  }

  public FiatPermissionEvaluator connect(UserAccess access) {
    settings.getRetry().setDynamicConfigService(DynamicConfigService.NOOP);
    FiatStatus status = new FiatStatus(new NoopRegistry(), DynamicConfigService.NOOP, settings);
    FiatService service = Proxies.wrap(FiatService.class, (method, arguments) -> viewOf((String) arguments[0]));
    access.observeBean(status);
    FiatPermissionEvaluator evaluator = new FiatPermissionEvaluator(new NoopRegistry(), service, settings, status);
    access.observeBean(evaluator);
    return evaluator;
  }

  private UserPermission.View viewOf(String user) {
    String role = roles.get(user);
    if (role == null) {
      throw new IllegalStateException("Fiat is unavailable");
    }
    return new UserPermission().setId(user).setRoles(Set.of(new Role(role))).setAdmin(role.equals(ADMIN_ROLE))
        .setAccounts(accounts).getView();
  }
}
