package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import io.fairlead.clouddriver.core.base.RequestContext;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.slf4j.MDC;

class DeployHintsTest {
  static final Map<?, ?> SECRET = Map.of("apiVersion", "v1", "kind", "Secret", "data", Map.of("key", "secret"),
      "metadata", Map.of("name", "db", "namespace", "shop", "labels", Map.of("a", "b"),
          "annotations", Map.of("fairlead.io/wait", true, "example.com/copy", "secret")));

  final DeployHints hints = new DeployHints();

  @AfterEach
  void clearContext() {
    MDC.clear();
  }

  @Test
  void passesOnlyNamesOnceToTheSameTask() {
    MDC.put(RequestContext.EXECUTION, "execution:stage:2");
    hints.add("prod", List.of(SECRET), false);
    assertNull(hints.take("staging"));
    MDC.put(RequestContext.EXECUTION, "execution:other:2");
    assertNull(hints.take("prod"));

    MDC.put(RequestContext.EXECUTION, "execution:stage:2");
    Map<?, ?> reduced = Map.of("apiVersion", "v1", "kind", "Secret",
        "metadata", Map.of("name", "db", "namespace", "shop", "annotations", Map.of()));
    assertEquals(Map.of("versioned", false, "manifests", List.of(reduced)), hints.take("prod"));
    assertNull(hints.take("prod"));
  }

  @Test
  void ignoresRequestsWithoutAnExecution() {
    hints.add("prod", List.of(SECRET), null);
    assertNull(hints.take("prod"));
  }
}
