package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.kubernetes.description.manifest.KubernetesDeployManifestDescription;
import com.netflix.spinnaker.clouddriver.kubernetes.op.FakeOperation;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.Test;

/** Uses fake descriptions. TestDefaultNamespace_AppliesInEveryRelease runs the operations in real releases. */
class DefaultNamespacesTest {
  private final Map<String, JsonNode> accounts = Map.of(
      "agent", BridgeClient.JSON.createObjectNode().put("defaultNamespace", "shop"),
      "mixed", BridgeClient.JSON.createObjectNode().put("group", true));
  private final DefaultNamespaces namespaces = new DefaultNamespaces(accounts::get);

  /** A fake of the description of a scale, which falls back to a namespace whenever its target is read. */
  public static final class Scale extends FakeOperation.BaseDescription {
    private final String fallback;
    String location;

    Scale(String account, String fallback) {
      this.fallback = fallback;
      setAccount(account);
    }

    public void setLocation(String location) {
      this.location = location;
    }

    public Scale getPointCoordinates() {
      return this;
    }

    public String getNamespace() {
      return Objects.requireNonNullElse(location, fallback);
    }
  }

  private static Map<String, ?> manifest(String namespace) {
    Map<String, Object> metadata = new HashMap<>();
    if (!namespace.isEmpty()) {
      metadata.put("namespace", namespace);
    }
    return Map.of("metadata", metadata);
  }

  private List<Map<String, ?>> deploy(String account, Map<String, ?> input, List<Map<String, ?>> converted) {
    KubernetesDeployManifestDescription description = new KubernetesDeployManifestDescription();
    description.setAccount(account);
    description.manifests = converted;
    namespaces.apply(input, description);
    return description.manifests;
  }

  @Test
  void replacesOnlyNamespacesThatClouddriverFilledIn() {
    Map<String, ?> list = Map.of("kind", "List", "items", List.of(manifest("default"), manifest("")));
    Map<String, ?> input = Map.of("manifests", List.of(list, manifest(""), manifest("other")));
    List<Map<String, ?>> converted = List.of(manifest("default"), manifest("default"), manifest(""), manifest("other"));
    assertEquals(List.of(manifest("default"), manifest("shop"), manifest(""), manifest("other")),
        deploy("agent", input, converted));
  }

  @Test
  void leavesNamespaceToMembersThatDisagree() {
    Map<String, ?> input = Map.of("manifests", List.of(manifest("")));
    assertEquals(List.of(manifest("")), deploy("mixed", input, List.of(manifest("default"))));
  }

  @Test
  void keepsOverridesAndBuiltInAccounts() {
    Map<String, ?> overridden = Map.of("manifests", List.of(manifest("")), "namespaceOverride", "default");
    assertEquals(List.of(manifest("default")), deploy("agent", overridden, List.of(manifest("default"))));
    Map<String, ?> input = Map.of("manifests", List.of(manifest("")));
    assertEquals(List.of(manifest("default")), deploy("built-in", input, List.of(manifest("default"))));
  }

  @Test
  void rejectsManifestsThatCannotBeMatched() {
    Map<String, ?> input = Map.of("manifests", List.of(manifest("")));
    List<Map<String, ?>> converted = List.of(manifest("default"), manifest("default"));
    assertThrows(IllegalArgumentException.class, () -> deploy("agent", input, converted));
  }

  @Test
  void setsLocationOnlyIfClouddriverFillsItIn() {
    Scale filled = new Scale("agent", "default");
    namespaces.apply(Map.of(), filled);
    assertEquals("shop", filled.location);

    Scale explicit = new Scale("agent", "default");
    explicit.location = "default";
    namespaces.apply(Map.of("location", "default"), explicit);
    assertEquals("default", explicit.location);

    Scale inOlderRelease = new Scale("mixed", "");
    namespaces.apply(Map.of(), inOlderRelease);
    assertNull(inOlderRelease.location);
  }

  @Test
  void rejectsTargetWithoutKnownNamespace() {
    Scale scale = new Scale("mixed", "default");
    String message = assertThrows(IllegalArgumentException.class, () -> namespaces.apply(Map.of(), scale)).getMessage();
    assertTrue(message.contains("group mixed") && message.contains("run the stage on each member"), message);
  }
}
