package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.commands.CommandResult;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Converts planning reads to the form in a {@link Checkpoint} and back. */
final class CheckpointReads {
  /** Clouddriver caches these lists for the whole group, so it must never get a stored copy. */
  private static final Set<String> CACHED_KINDS = Set.of("namespace", "customResourceDefinition");

  private CheckpointReads() {}

  /** Returns the part of a shared read that a deploy of the given manifests uses. */
  static CommandResult reduce(List<String> arguments, CommandResult result, List<Map<?, ?>> manifests) {
    if (manifests.isEmpty() || arguments.stream().anyMatch(CACHED_KINDS::contains)) {
      return result;
    }
    Set<Object> names = new HashSet<>();
    for (Map<?, ?> manifest : manifests) {
      if (manifest.get("metadata") instanceof Map) {
        names.add(((Map<?, ?>) manifest.get("metadata")).get("name"));
      }
    }
    CommandResult reduced = new CommandResult(keepVersions(result.output, names), result.error, result.success);
    reduced.shared = true;
    return reduced;
  }

  static List<Checkpoint.Read> store(Map<List<String>, CommandResult> reads) {
    List<Checkpoint.Read> stored = new ArrayList<>();
    reads.forEach((arguments, result) -> {
      if (!result.shared || arguments.stream().noneMatch(CACHED_KINDS::contains)) {
        Checkpoint.Read read = new Checkpoint.Read();
        read.arguments = arguments;
        read.output = result.output;
        read.error = result.error;
        read.success = result.success;
        read.shared = result.shared;
        stored.add(read);
      }
    });
    return stored;
  }

  /**
   * Reduces a list to the versions of the named resources, which are all that Clouddriver uses. The list can have every
   * Secret of a namespace.
   */
  private static String keepVersions(String output, Set<Object> names) {
    try {
      JsonNode list = BridgeClient.JSON.readTree(output);
      for (Iterator<JsonNode> items = list.path("items").iterator(); items.hasNext(); ) {
        JsonNode name = items.next().path("metadata").path("annotations").path("artifact.spinnaker.io/name");
        // Old releases of Clouddriver stored the name as a JSON string.
        if (!names.contains(name.asText().replace("\"", ""))) {
          items.remove();
        }
      }
      return list.toString();
    } catch (IOException e) {
      return output;
    }
  }

  static Map<List<String>, CommandResult> restore(List<Checkpoint.Read> stored) {
    Map<List<String>, CommandResult> reads = new HashMap<>();
    for (Checkpoint.Read read : stored) {
      CommandResult result = new CommandResult(read.output, read.error, read.success);
      result.shared = read.shared;
      reads.put(read.arguments, result);
    }
    return reads;
  }
}
