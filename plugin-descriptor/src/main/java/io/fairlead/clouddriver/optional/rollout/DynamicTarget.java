package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;

/**
 * Passes a stage's dynamic target, such as "second newest", to the bridge, which resolves it in each member of a group.
 * Orca resolves it to one name, from the merged list of all members, but it also sends the stage's criteria.
 */
final class DynamicTarget {
  private static final Set<String> WITH_RESULT = Set.of("deleteManifest", "patchManifest");
  private static final Set<String> WITHOUT_RESULT = Set.of("disableManifest", "enableManifest", "scaleManifest");

  private final Checkpoint checkpoint;

  private DynamicTarget(Checkpoint checkpoint) {
    this.checkpoint = checkpoint;
  }

  /** Returns the dynamic target of an operation, or null if it has none. Like Orca, it ignores the stage's mode. */
  static DynamicTarget of(Checkpoint checkpoint) {
    if (checkpoint == null || checkpoint.input == null || checkpoint.operation == null) {
      return null;
    }
    DynamicTarget target = new DynamicTarget(checkpoint);
    boolean selectsVersion = target.hasResult() || WITHOUT_RESULT.contains(checkpoint.operation);
    boolean isResolvedByOrca = !target.field("criteria").isEmpty() && !target.field("manifestName").isEmpty();
    return selectsVersion && isResolvedByOrca ? target : null;
  }

  private String field(String name) {
    return Objects.toString(checkpoint.input.get(name), "");
  }

  /** Reports whether Orca waits for a result object from the operation. */
  boolean hasResult() {
    return WITH_RESULT.contains(checkpoint.operation);
  }

  /** Returns the value of {@code RolloutRequest.dynamic_target}. */
  Map<String, Object> toRequest() {
    return Map.of("criteria", field("criteria"), "manifestName", field("manifestName"), "location", field("location"),
        "cluster", field("cluster"), "application", field("app"), "replicas", field("replicas"),
        "resolution", checkpoint.resolution);
  }

  /** Stores the targets in the bridge's first request for plans. */
  void store(JsonNode planRequest) {
    Map<String, Checkpoint.Target> targets = new TreeMap<>();
    planRequest.path("targets").properties().forEach(entry -> {
      Checkpoint.Target target = new Checkpoint.Target();
      target.manifestName = entry.getValue().path("manifestName").textValue();
      target.error = entry.getValue().path("error").textValue();
      target.disconnected = entry.getValue().path("disconnected").asBoolean();
      targets.put(entry.getKey(), target);
    });
    checkpoint.targets = targets;
    checkpoint.resolution = planRequest.path("resolution").asText();
  }
}
