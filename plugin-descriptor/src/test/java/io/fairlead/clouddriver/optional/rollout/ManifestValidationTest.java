package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.kubernetes.op.FakeOperation;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.BridgeRetry;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(30)
class ManifestValidationTest {
  static final Map<?, ?> ANNOTATED = Map.of("apiVersion", "v1", "kind", "Secret", "data", Map.of("key", "secret"),
      "metadata", Map.of("name", "db", "namespace", "shop", "labels", Map.of("a", "b"),
          "annotations", Map.of("fairlead.io/wait", true, "example.com/copy", "secret")));

  @TempDir Path dir;
  FakeBridge bridge;

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
  }

  @AfterEach
  void stop() {
    bridge.close();
  }

  Object deploy(BridgeRetry retry, Map<?, ?>... manifests) {
    return new ManifestValidation(new BridgeClient(bridge.settings()), retry, "prod", List.of(manifests))
        .before(new FakeOperation("prod", () -> "deployed"), HookGuard.current()).operate(List.of());
  }

  @Test
  void sendsOnlyNamesAndFairleadAnnotations() throws IOException {
    Map<?, ?> job = Map.of("kind", "Job",
        "metadata", Map.of("generateName", "run-", "annotations", Map.of("fairlead.io/fail-after", "30s")));
    assertEquals("deployed", deploy(BridgeRetry.NONE, ANNOTATED, Map.of("metadata", "malformed"), job));
    assertEquals(List.of(BridgeClient.JSON.readTree(("{'account':'prod','manifests':["
        + "{'apiVersion':'v1','kind':'Secret',"
        + "'metadata':{'name':'db','namespace':'shop','annotations':{'fairlead.io/wait':true}}},"
        + "{'kind':'Job','metadata':{'name':'run-','annotations':{'fairlead.io/fail-after':'30s'}}}]}")
            .replace('\'', '"'))), bridge.validations);
  }

  @Test
  void sendsMisplacedAndMisspelledAnnotations() throws IOException {
    Map<?, ?> template = Map.of("metadata", Map.of("annotations", Map.of("fairlead.io/fail-after", "30s")),
        "spec", Map.of("containers", List.of()));
    deploy(BridgeRetry.NONE, Map.of("spec", Map.of("template", template)),
        Map.of("metadata", Map.of("annotations", Map.of("fairlaed.io/wait", "secret"))));
    assertEquals(List.of(BridgeClient.JSON.readTree(("{'account':'prod','manifests':[{'metadata':{'annotations':{}},"
        + "'spec':{'template':{'metadata':{'annotations':{'fairlead.io/fail-after':'30s'}}}}},"
        + "{'metadata':{'annotations':{'fairlaed.io/wait':''}}}]}").replace('\'', '"'))), bridge.validations);
  }

  @Test
  void failsWithEveryProblemAsText() {
    bridge.validationResponse = "{\"problems\":[\"first\",\"value <b>\"]}";
    assertEquals("account \"prod\": invalid annotations; nothing was changed  \nfirst  \n`value <b>`",
        assertThrows(IllegalArgumentException.class, () -> deploy(BridgeRetry.NONE, ANNOTATED)).getMessage());
  }

  @Test
  void skipsValidationWithACoreOnlyBridge() {
    for (int status : List.of(404, 501)) {
      bridge.validationErrors.add(status);
      assertEquals("deployed", deploy(BridgeRetry.DEFAULT, ANNOTATED));
    }
    assertEquals(List.of(), bridge.validations);
  }

  @Test
  void rejectsVerificationWithACoreOnlyBridge() {
    Map<?, ?> job = Map.of("kind", "Job", "metadata", Map.of("annotations", Map.of("fairlead.io/verify", "true")));
    bridge.validationErrors.add(404);
    assertTrue(assertThrows(IllegalStateException.class, () -> deploy(BridgeRetry.NONE, job)).getMessage()
        .contains("is not supported by this bridge"));
    assertEquals("deployed", deploy(BridgeRetry.NONE, job));
  }

  @Test
  void waitsForARestartingBridge() {
    bridge.validationErrors.addAll(List.of(503, 503));
    assertEquals("deployed", deploy(new BridgeRetry(Duration.ofHours(1), Duration.ZERO), ANNOTATED));
    assertEquals(1, bridge.validations.size());
  }

  @Test
  void failsIfTheBridgeCannotValidate() {
    bridge.validationErrors.add(401);
    assertThrows(IllegalStateException.class, () -> deploy(BridgeRetry.DEFAULT, ANNOTATED));
    bridge.stop();
    String message = assertThrows(IllegalStateException.class, () -> deploy(BridgeRetry.NONE, ANNOTATED)).getMessage();
    assertTrue(message.contains("is unreachable") && message.endsWith("; nothing was changed"), message);
  }
}
