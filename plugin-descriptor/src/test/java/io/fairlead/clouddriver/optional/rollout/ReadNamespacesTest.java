package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Uses fakes of Clouddriver's Kubernetes classes. */
class ReadNamespacesTest {
  /** Also acts as its own properties. */
  public static final class FakeKind {
    private final String name;

    private FakeKind(String name) {
      this.name = name;
    }

    public static FakeKind fromString(String name) {
      return new FakeKind(name);
    }

    public boolean isNamespaced() {
      return !name.equals("node");
    }
  }

  public static final class FakeCredentials {
    public FakeKind getKindProperties(FakeKind kind) {
      return kind;
    }

    public boolean isNamespaceAllowed(String namespace) {
      return true;
    }
  }

  /** Returns the namespace that it receives. */
  public static class FakeProvider {
    public String getManifest(String account, String location, String name, boolean includeEvents) {
      return location;
    }
  }

  private final Map<String, JsonNode> accounts = Map.of(
      "agent", BridgeClient.JSON.createObjectNode().put("defaultNamespace", "shop"),
      "mixed", BridgeClient.JSON.createObjectNode().put("group", true));
  private final ReadNamespaces namespaces = new ReadNamespaces(accounts::get, account -> new FakeCredentials());
  private final FakeProvider provider = (FakeProvider) namespaces.wrap(new FakeProvider(), FakeCredentials.class);

  @Test
  void fillsInOnlyTheNamespacesThatClouddriverWouldFillIn() {
    assertEquals("shop", provider.getManifest("agent", "", "deployment web", false));
    assertEquals("default", provider.getManifest("agent", "default", "deployment web", false));
    assertEquals("", provider.getManifest("agent", "", "node a", false));
    assertEquals("", provider.getManifest("mixed", "", "node a", false));
    assertEquals("", provider.getManifest("agent", "", "no-kind", false));
    assertEquals("", provider.getManifest("built-in", "", "deployment web", false));
  }

  @Test
  void rejectsReadWithoutACommonNamespace() {
    Exception e = assertThrows(IllegalArgumentException.class,
        () -> provider.getManifest("mixed", "", "deployment web", false));
    assertTrue(e.getMessage().contains("no common default namespace"), e.getMessage());
  }

  @Test
  void leavesEarlierReleasesUnchanged() {
    FakeProvider original = new FakeProvider();
    assertSame(original, namespaces.wrap(original, Object.class));
  }
}
