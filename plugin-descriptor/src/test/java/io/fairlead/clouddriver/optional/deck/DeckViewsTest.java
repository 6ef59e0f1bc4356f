package io.fairlead.clouddriver.optional.deck;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.optional.shared.FakeFiat;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.MDC;

class DeckViewsTest {
  @Test
  void leavesResourcesAndTheUncheckedRouteToClouddriver() {
    assertTrue(DeckViews.isView("shop", "fairlead-rollout_E_S"));
    assertFalse(DeckViews.isView("", "fairlead-accounts"));
    assertFalse(DeckViews.isView("shop", "deployment fairlead-agent"));
    assertFalse(DeckViews.isView("shop", "fairlead-kind name"));
  }

  @Test
  void sendsTheRolesAndReportsAnOldOrStoppedBridge(@TempDir Path dir) throws Exception {
    UserAccess access = new UserAccess(account -> false);
    FakeFiat fiat = new FakeFiat();
    fiat.roles.put("developer", "dev");
    fiat.connect(access);
    MDC.put(RequestContext.USER, "developer");
    try (FakeBridge bridge = new FakeBridge(dir)) {
      DeckViews views = new DeckViews(new BridgeClient(bridge.settings()), access);
      assertFalse(views.install(new Object()));
      assertEquals("Unsupported", read(views, "/problem/reasonCode"));
      bridge.handle("GetDeckView", JsonNode::toString);
      assertEquals("dev", read(views, "/access/roles/0"));
      assertEquals("shop", read(views, "/application"));
      bridge.stop();
      assertEquals("Unreachable", read(views, "/problem/reasonCode"));
    } finally {
      MDC.clear();
    }
  }

  private static String read(DeckViews views, String pointer) throws InterruptedException {
    return BridgeClient.JSON.valueToTree(views.read("built-in", "shop", "fairlead-accounts")).at(pointer).asText();
  }
}
