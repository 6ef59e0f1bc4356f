package io.fairlead.clouddriver.optional.reads;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.fiat.model.Authorization;
import com.netflix.spinnaker.fiat.model.resources.Account;
import com.netflix.spinnaker.fiat.model.resources.Permissions;
import com.netflix.spinnaker.fiat.shared.FiatPermissionEvaluator;
import io.fairlead.clouddriver.optional.shared.FakeFiat;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.security.authentication.TestingAuthenticationToken;
import org.springframework.security.core.Authentication;

class AccountGrantsTest {
  final FakeFiat fiat = new FakeFiat();
  FiatPermissionEvaluator indexed;

  @BeforeEach
  void start() throws ReflectiveOperationException {
    fiat.settings.getCache().setExpiresAfterWriteSeconds(3600);
    fiat.roles.putAll(Map.of("reader", "readers", "writer", "writers", "admin", FakeFiat.ADMIN_ROLE));
    fiat.accounts.add(new Account().setName("open"));
    fiat.accounts.add(new Account().setName("prod").setPermissions(
        new Permissions.Builder().add(Authorization.READ, "readers").add(Authorization.WRITE, "writers").build()));
    indexed = (FiatPermissionEvaluator) AccountGrants.wrap(fiat.connect(new UserAccess(account -> false)));
  }

  static Authentication logIn(String user) {
    return new TestingAuthenticationToken(user, "", "ROLE_USER");
  }

  @Test
  void decidesLikeFiatsClient() {
    FiatPermissionEvaluator stock = fiat.connect(new UserAccess(account -> false));
    Authentication unauthenticated = new TestingAuthenticationToken("reader", "");
    for (Authentication user :
        Arrays.asList(logIn("reader"), logIn("writer"), logIn("admin"), logIn("unknown"), unauthenticated, null)) {
      for (String name : Arrays.asList("missing", "prod", "PROD", "open", null)) {
        for (String type : List.of("ACCOUNT", "APPLICATION")) {
          for (String access : List.of("READ", "WRITE")) {
            assertEquals(stock.hasPermission(user, name, type, access), indexed.hasPermission(user, name, type, access),
                user + " " + access + " " + type + " " + name);
          }
        }
      }
    }
  }

  @Test
  void readsEachResponseOnceAndExpiresWithIt() {
    assertFalse(indexed.hasPermission(logIn("reader"), "missing", "ACCOUNT", "READ"));
    assertTrue(indexed.hasPermission(logIn("reader"), "open", "ACCOUNT", "READ"));
    assertTrue(FiatPermissionEvaluator.getAuthorizationFailure().isEmpty());
    indexed.getPermission("reader").setAccounts(Set.of()); // Another scan would find nothing.
    assertTrue(indexed.hasPermission(logIn("reader"), "prod", "ACCOUNT", "READ"));

    fiat.roles.put("reader", "others");
    indexed.invalidatePermission("reader");
    for (int i = 0; i < 2; i++) { // The first check loads the permissions.
      assertFalse(indexed.hasPermission(logIn("reader"), "prod", "ACCOUNT", "READ"));
    }
  }
}
