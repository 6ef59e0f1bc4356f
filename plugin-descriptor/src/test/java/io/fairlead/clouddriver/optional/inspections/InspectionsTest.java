package io.fairlead.clouddriver.optional.inspections;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.accounts.StoredAccountsFixture.FakeAccount;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.optional.shared.InClusterConfig;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class InspectionsTest {
  @TempDir Path dir;
  private final Map<String, Object> request = new HashMap<>(Map.of("account", "prod", "arguments", List.of("get", "a b"),
      "stdin", "{\"kind\":\"Pod\"}", "timeoutMs", 60_000, "maxOutputBytes", 100));

  private JsonNode inspect(Supplier<List<String>> prefix) throws Exception {
    Inspections inspections = new Inspections(null, () -> true, Map.of("prod", new FakeAccount("prod"))::get,
        account -> prefix.get(), new InClusterConfig(dir, name -> null), true);
    return BridgeClient.JSON.valueToTree(inspections.inspect(BridgeClient.JSON.valueToTree(request)));
  }

  private JsonNode runScript(String script) throws Exception {
    return inspect(() -> List.of("sh", "-c", script, "kubectl"));
  }

  @Test
  void returnsOutputAndExitCode() throws Exception {
    JsonNode result = runScript("cat; echo \"$2\" >&2; exit 3");
    assertEquals(request.get("stdin"), new String(result.path("stdout").binaryValue()));
    assertEquals("a b\n", new String(result.path("stderr").binaryValue()));
    assertEquals(3, result.path("exitCode").asInt());
  }

  @Test
  void limitsOutputAndTime() throws Exception {
    assertEquals("kubectl printed more than 100 bytes", runScript("yes").path("problem").asText());
    assertEquals("kubectl printed more than 100 bytes", runScript("yes >&2").path("problem").asText());
    request.put("timeoutMs", 1000);
    assertEquals("kubectl did not finish within 1s", runScript("sleep 600").path("problem").asText());
  }

  @Test
  void rejectsWrites() throws Exception {
    for (String command : List.of("delete pod a", "create --filename=-", "config unset users")) {
      request.put("arguments", command.split(" "));
      assertEquals("the plugin runs only read-only commands", runScript("true").path("problem").asText());
    }
  }

  @Test
  void runsReviews() throws Exception {
    request.put("arguments", List.of("create", "--filename=-"));
    for (String kind : List.of("SelfSubjectAccessReview", "SelfSubjectRulesReview")) {
      request.put("stdin", "{\"kind\": \"List\", \"items\": [{\"kind\": \"" + kind + "\"}]}");
      assertFalse(runScript("cat").has("problem"), kind);
    }
  }

  @Test
  void quotesNoCredentials() throws Exception {
    JsonNode notStarted = inspect(() -> List.of(dir.resolve("missing").toString(), "--token=hunter2"));
    assertFalse(notStarted.get("problem").asText().contains("hunter2"));
    JsonNode notLoaded = inspect(() -> {
      throw new IllegalStateException("hunter2");
    });
    assertFalse(notLoaded.get("problem").asText().contains("hunter2"));
  }

  @Test
  void inClusterKubeconfigHasNamespaceOfPod() throws Exception {
    Map<String, String> variables =
        new HashMap<>(Map.of("KUBERNETES_SERVICE_HOST", "api.invalid", "KUBERNETES_SERVICE_PORT", "443"));
    InClusterConfig config = new InClusterConfig(dir, variables::get);
    Files.writeString(dir.resolve("namespace"), "spinnaker\n");
    assertEquals("spinnaker", BridgeClient.JSON.readTree(config.toKubeconfig()).findPath("namespace").asText());
    variables.put("POD_NAMESPACE", "other");
    assertEquals("other", BridgeClient.JSON.readTree(config.toKubeconfig()).findPath("namespace").asText());
  }
}
