package io.fairlead.clouddriver.optional.scans;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CredentialResolverTest {
  static JsonNode definition(String context) {
    return BridgeClient.JSON.createObjectNode().put("context", context);
  }

  @Test
  void invalidatesWithoutWaitingForARead(@TempDir Path dir) {
    CredentialResolver resolver = new CredentialResolver(path -> path, dir, name -> null);
    JsonNode first = resolver.resolve("prod", () -> {
      CompletableFuture.runAsync(() -> resolver.invalidate("prod")).get(30, TimeUnit.SECONDS);
      return definition("old");
    });

    assertEquals("old", first.path("context").asText(), first.toString());
    assertEquals("new", resolver.resolve("prod", () -> definition("new")).path("context").asText());
  }
}
