package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.IntSummaryStatistics;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiFunction;
import java.util.function.BinaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Resolves a stage's dynamic target, such as "second newest", in each member of a group. Orca resolves it to one name,
 * from the merged list of all members, but it also sends the stage's criteria with the operation.
 *
 * <p>Applying Clouddriver's rule to each member alone would be wrong after a stopped rollout: "delete newest" would
 * remove the good version from the members that never got the bad one. "Newest" therefore means the group's newest.
 */
final class DynamicTarget {
  private static final String DISABLE = "disableManifest", ENABLE = "enableManifest", DELETE = "deleteManifest";
  private static final String SCALE = "scaleManifest", PATCH = "patchManifest";
  private static final String FIX = "deploy to the group again, or run the stage on the member accounts";

  private final String operation, criteria, kind;
  /** The name that Orca resolved for the whole group. */
  private final String resolvedName;
  private final Map<String, Object> input;
  /** The replicas of each version in each member. */
  private final Map<String, Map<String, Integer>> versions = new ConcurrentHashMap<>();
  /** When each version first appeared in any member. A sync or a rollback creates versions out of order. */
  private final Map<String, String> createdAt = new ConcurrentHashMap<>();
  private final Comparator<String> byAge =
      Comparator.<String, String>comparing(createdAt::get).thenComparing(Comparator.naturalOrder());
  private final AtomicLong maxListLength = new AtomicLong();

  private DynamicTarget(Checkpoint checkpoint) {
    operation = checkpoint.operation;
    input = checkpoint.input;
    criteria = field("criteria");
    String[] fullName = field("manifestName").split(" ", 2);
    kind = fullName[0];
    resolvedName = fullName[fullName.length - 1];
  }

  /** Returns the dynamic target of an operation, or null if it has none. Like Orca, it ignores the stage's mode. */
  static DynamicTarget of(Checkpoint checkpoint) {
    if (checkpoint == null || checkpoint.input == null
        || Stream.of(DISABLE, ENABLE, DELETE, SCALE, PATCH).noneMatch(name -> name.equals(checkpoint.operation))) {
      return null;
    }
    DynamicTarget target = new DynamicTarget(checkpoint);
    return target.criteria.isEmpty() || target.resolvedName.isEmpty() ? null : target;
  }

  private String field(String name) {
    return Objects.toString(input.get(name), "");
  }

  /** Reports whether Orca waits for a result object from the operation. */
  boolean hasResult() {
    return Set.of(DELETE, PATCH).contains(operation);
  }

  /** Lists the versions in each member with a planning read, and returns the target of each member. */
  Map<String, Checkpoint.Target> resolve(List<String> members, BiFunction<String, List<String>, CommandResult> reader,
      PlanningPool pool) {
    List<String> arguments = List.of("--namespace=" + field("location"), "-o", "json", "get", kind);
    Map<String, CompletableFuture<Checkpoint.Target>> lists = new HashMap<>();
    for (String member : members) {
      lists.put(member,
          pool.startOrRun(maxListLength.get(), () -> addVersions(member, reader.apply(member, arguments))));
    }
    Map<String, Checkpoint.Target> targets = new TreeMap<>();
    lists.forEach((member, list) -> targets.put(member, list.join()));
    boolean retires = retiresTarget();
    versions.forEach((member, own) -> select(own, retires, targets.get(member)));
    return targets;
  }

  /** Records a member's versions. Returns its target, which has an error if the versions are unknown. */
  private Checkpoint.Target addVersions(String member, CommandResult list) {
    maxListLength.accumulateAndGet(list.output.length() + 1L, Math::max);
    Checkpoint.Target target = new Checkpoint.Target();
    JsonNode items = list.success ? parseItems(list.output) : null;
    if (items == null || !items.isArray()) {
      target.error = "cannot list the versions of " + field("cluster") + ": "
          + (list.success ? "the response is not a list" : list.error);
      target.disconnected = list.killed;
      return target;
    }
    Map<String, Integer> own = new HashMap<>();
    for (JsonNode item : items) {
      JsonNode metadata = item.path("metadata"), annotations = metadata.path("annotations");
      if (annotations.path("moniker.spinnaker.io/cluster").asText().equals(field("cluster"))
          && annotations.path("moniker.spinnaker.io/application").asText().equals(field("app"))) {
        String name = metadata.path("name").asText();
        own.put(name, item.path("spec").path("replicas").asInt(-1));
        createdAt.merge(name, metadata.path("creationTimestamp").asText(), BinaryOperator.minBy(String::compareTo));
      }
    }
    versions.put(member, own);
    return target;
  }

  private static JsonNode parseItems(String list) {
    try {
      return BridgeClient.JSON.readTree(list).get("items");
    } catch (IOException e) {
      return null; // The exception can quote a Secret.
    }
  }

  /** Reports whether the stage takes its target out of service, which a member without the target does not need. */
  private boolean retiresTarget() {
    if (!SCALE.equals(operation)) {
      return Set.of(DISABLE, DELETE).contains(operation);
    }
    int replicas = BridgeClient.JSON.valueToTree(field("replicas")).asInt();
    IntSummaryStatistics current = versions.values().stream()
        .mapToInt(own -> own.getOrDefault(resolvedName, replicas)).summaryStatistics();
    return replicas == 0 || replicas <= current.getMin() && replicas < current.getMax();
  }

  /**
   * Reports whether an earlier attempt of the stage may have deleted a member's target. Another version has then taken
   * its place, which the members that still have the target would keep.
   */
  private boolean mayBeDeletedAlready(Map<String, Integer> own, String name) {
    return DELETE.equals(operation) && !own.containsKey(resolvedName)
        && versions.values().stream().anyMatch(other -> other.containsKey(resolvedName) && other.containsKey(name));
  }

  private void select(Map<String, Integer> own, boolean retires, Checkpoint.Target target) {
    if (!createdAt.containsKey(resolvedName)) {
      target.error = "cannot find " + field("manifestName") + " in any member that responded; run the stage again";
      return;
    }
    String newest = "newest".equals(criteria) ? resolvedName : createdAt.keySet().stream().max(byAge).orElseThrow();
    String name = findVersion(own, newest, retires);
    if (name == null) {
      target.error = retires ? null : field("cluster") + " has no " + describeCriteria() + " version here, such as "
          + resolvedName + "; " + FIX;
    } else if (retires && !own.containsKey(newest) && name.equals(own.keySet().stream().max(byAge).orElseThrow())) {
      target.error = kind + " " + name + " is still the newest version here, because " + newest + " is missing; " + FIX;
    } else if (!mayBeDeletedAlready(own, name)) {
      target.manifestName = kind + " " + name;
    }
  }

  /** Returns the version that the criteria select in a member, or null. */
  private String findVersion(Map<String, Integer> own, String newest, boolean retires) {
    // Clouddriver sorts a list that is ordered by name.
    Comparator<String> bySize =
        Comparator.<String, Integer>comparing(own::get).thenComparing(Comparator.naturalOrder());
    // The only version of a new member is also its oldest and smallest, but the stage means an earlier release.
    boolean onlyHasNewest = own.keySet().equals(Set.of(newest)) && !newest.equals(resolvedName);
    Stream<String> names = own.keySet().stream();
    switch (criteria) {
      case "newest":
        return own.containsKey(newest) ? newest : null;
      case "second_newest":
        return names.filter(name -> !name.equals(newest)).max(byAge).orElse(null);
      case "oldest":
        return onlyHasNewest ? null : names.min(byAge).orElse(null);
      case "smallest":
        return onlyHasNewest ? null : names.min(bySize).orElse(null);
      case "largest":
        return onlyHasNewest && retires ? null : names.max(bySize).orElse(null);
      default:
        throw new IllegalArgumentException("a group does not support the target \"" + criteria
            + "\"; select the resource by name; nothing was changed");
    }
  }

  private String describeCriteria() {
    return criteria.replace('_', ' ');
  }

  /** Returns a line for each target other than the one that Orca shows, with its members. */
  List<String> describeDifferences(Map<String, Checkpoint.Target> targets) {
    Map<String, List<String>> members = new TreeMap<>();
    targets.forEach((member, target) -> {
      if (target.error == null && !field("manifestName").equals(target.manifestName)) {
        members.computeIfAbsent(target.manifestName == null ? "does not exist" : "is " + target.manifestName,
            key -> new ArrayList<>()).add(member);
      }
    });
    return members.entrySet().stream()
        .map(e -> "the " + describeCriteria() + " version " + e.getKey() + " in " + String.join(", ", e.getValue()))
        .collect(Collectors.toList());
  }
}
