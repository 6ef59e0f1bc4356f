package io.fairlead.clouddriver.optional.shared;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.fiat.model.resources.Role;
import io.fairlead.clouddriver.core.base.RequestContext;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.slf4j.MDC;

class UserAccessTest {
  final FakeFiat fiat = new FakeFiat();
  final UserAccess access = new UserAccess("fleet"::equals);

  @BeforeEach
  void logIn() {
    MDC.put(RequestContext.USER, "developer");
    MDC.put(RequestContext.ACCOUNTS, "fleet,a");
    fiat.roles.put("developer", "dev");
  }

  @AfterEach
  void logOut() {
    MDC.clear();
  }

  @Test
  void reportsRolesOnlyForGroups() {
    fiat.connect(access);
    assertEquals(Map.of("source", "SOURCE_FIAT", "admin", false, "roles", Set.of("dev")), access.lookUp("fleet"));
    assertEquals(UserAccess.UNKNOWN, access.lookUp("a"));
    fiat.roles.put("developer", FakeFiat.ADMIN_ROLE);
    assertEquals(true, access.lookUp("fleet").get("admin"));
  }

  @Test
  void grantsNothingWithoutAFiatClientOrResponse() {
    assertEquals(UserAccess.UNKNOWN, access.lookUp("fleet"));
    fiat.roles.clear();
    for (boolean legacyFallback : List.of(false, true)) {
      fiat.settings.setLegacyFallback(legacyFallback);
      fiat.connect(access);
      assertEquals(UserAccess.UNKNOWN, access.lookUp("fleet"));
    }
  }

  @Test
  void reportsTheAccountsHeaderIfFiatIsDisabled() {
    fiat.settings.setEnabled(false);
    fiat.connect(access);
    assertEquals(Map.of("source", "SOURCE_ACCOUNTS_HEADER", "accounts", List.of("fleet", "a")), access.lookUp("fleet"));
    assertEquals(Map.of("source", "SOURCE_ACCOUNTS_HEADER"), UserAccess.forRead(access.lookUp("fleet")));
  }

  /** A fake of the Fiat client of the releases after 2026.4, which have no legacy fallback. */
  public static class ClientWithoutFallback {
    public boolean isEnabled() {
      return true;
    }

    public Object getPermission(String user) {
      return user.equals("developer") ? new ViewWithoutFallback() : null;
    }
  }

  public static final class ViewWithoutFallback {
    public boolean isAdmin() {
      return false;
    }

    public Set<Role.View> getRoles() {
      return Set.of(new Role.View(new Role("dev")));
    }
  }

  @Test
  void reportsRolesIfFiatHasNoFallback() {
    access.fiatStatus = new ClientWithoutFallback();
    access.fiatEvaluator = access.fiatStatus;
    assertEquals(Map.of("source", "SOURCE_FIAT", "admin", false, "roles", Set.of("dev")), access.lookUp("fleet"));
    assertFalse(access.isFallbackEnabled());

    MDC.put(RequestContext.USER, "unknown");
    assertEquals(UserAccess.UNKNOWN, access.lookUp("fleet"));
  }

  @Test
  void grantsNothingIfAFallbackCannotBeRecognized() {
    fiat.connect(access);
    access.fiatEvaluator = new ClientWithoutFallback();
    assertEquals(UserAccess.UNKNOWN, access.lookUp("fleet"));
  }

  @Test
  void reportsThatTheAccountsHeaderIsRemoved() {
    UserAccess newer = new UserAccess("fleet"::equals, true);
    fiat.connect(newer);
    assertEquals(Map.of("source", "SOURCE_FIAT", "admin", false, "roles", Set.of("dev")), newer.lookUp("fleet"));

    fiat.settings.setEnabled(false);
    fiat.connect(newer);
    assertEquals(Map.of("source", "SOURCE_ACCOUNTS_HEADER", "accountsHeaderRemoved", true), newer.lookUp("fleet"));
  }

  static final class FakeProvider {
    final ExecutorService executorService = Executors.newSingleThreadExecutor();
  }

  @Test
  void propagatesTheUserToAPoolThreadForOneTask() throws Exception {
    fiat.connect(access);
    FakeProvider provider = new FakeProvider();
    ExecutorService pool = provider.executorService;
    try {
      assertFalse(access.propagateThrough(provider, "missing"));
      assertTrue(access.propagateThrough(provider, "executorService"));
      assertEquals(Set.of("dev"), provider.executorService.submit(() -> access.lookUp("fleet")).get().get("roles"));
      assertEquals(Map.of("source", "SOURCE_FIAT"), pool.submit(() -> access.lookUp("fleet")).get());
    } finally {
      pool.shutdown();
    }
  }
}
