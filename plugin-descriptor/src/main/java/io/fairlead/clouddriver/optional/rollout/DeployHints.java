package io.fairlead.clouddriver.optional.rollout;

import static io.fairlead.clouddriver.optional.shared.Maps.asMap;

import io.fairlead.clouddriver.core.base.BoundedMap;
import io.fairlead.clouddriver.core.base.RequestContext;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Keeps the protocol's {@code DeployHint} of an operation until the operation's first command. The hint is found by
 * Orca's execution ID, because a wrapper would change the operation's name in the task log and in metrics.
 */
final class DeployHints {
  private static final int MAX_HINTS = 256, MAX_MANIFESTS = 256, MAX_VALUE_LENGTH = 253;

  private final Map<List<String>, Map<String, Object>> hints = Collections.synchronizedMap(new BoundedMap<>(MAX_HINTS));

  /** Adds the hint of the current request. {@code versioned} is null unless the stage sets it. */
  void add(String account, List<Map<?, ?>> manifests, Object versioned) {
    if (RequestContext.executionId() == null) {
      return;
    }
    Map<String, Object> hint = new HashMap<>();
    hint.put("manifests",
        manifests.stream().limit(MAX_MANIFESTS).map(DeployHints::reduce).collect(Collectors.toList()));
    if (versioned instanceof Boolean) {
      hint.put("versioned", versioned);
    }
    hints.put(key(account), hint);
  }

  /** Removes and returns the hint of the current task, or null. */
  Map<String, Object> take(String account) {
    return hints.remove(key(account));
  }

  private static List<String> key(String account) {
    return Arrays.asList(account, RequestContext.executionId());
  }

  private static Map<String, Object> reduce(Map<?, ?> manifest) {
    Map<?, ?> metadata = asMap(manifest.get("metadata"));
    Map<String, Object> reducedMetadata = select(metadata, "name", "namespace");
    reducedMetadata.put("annotations", select(asMap(metadata.get("annotations")),
        "strategy.spinnaker.io/versioned", "strategy.spinnaker.io/use-source-capacity"));

    Map<String, Object> reduced = select(manifest, "apiVersion", "kind");
    reduced.put("metadata", reducedMetadata);
    return reduced;
  }

  private static Map<String, Object> select(Map<?, ?> source, String... keys) {
    Map<String, Object> selected = new HashMap<>();
    for (String key : keys) {
      Object value = source.get(key);
      if (value instanceof String && ((String) value).length() <= MAX_VALUE_LENGTH) {
        selected.put(key, value);
      }
    }
    return selected;
  }
}
