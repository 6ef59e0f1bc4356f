package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class DynamicTargetTest {
  /** Returns a stage such as "delete" or "scale 3", for which Orca has resolved a version. */
  static Checkpoint stage(String action, String criteria, int resolved) {
    String[] words = action.split(" ");
    Checkpoint checkpoint = new Checkpoint();
    checkpoint.operation = words[0] + "Manifest";
    checkpoint.input = new HashMap<>(Map.of("criteria", criteria, "manifestName", "replicaSet web-" + resolved,
        "app", "shop", "cluster", "replicaSet web", "location", "n", "replicas", words[words.length - 1]));
    return checkpoint;
  }

  /** Returns a member's list. A version is NUMBER[:REPLICAS[:CREATED]], and the list also has unrelated resources. */
  static CommandResult list(String versions) {
    if ("disconnected".equals(versions) || "invalid".equals(versions)) {
      CommandResult result = new CommandResult("{", "", "invalid".equals(versions));
      result.killed = !result.success;
      return result;
    }
    List<Object> items = new ArrayList<>(List.of(item("bank", "web", "8"), item("shop", "worker", "9")));
    for (String version : versions.split(" ")) {
      items.add(item("shop", "web", version));
    }
    return new CommandResult(BridgeClient.JSON.valueToTree(Map.of("items", items)).toString(), "", true);
  }

  private static Object item(String application, String name, String version) {
    String[] parts = version.split(":");
    return Map.of("spec", Map.of("replicas", parts.length > 1 ? Integer.parseInt(parts[1]) : 2), "metadata",
        Map.of("name", name + "-" + parts[0], "creationTimestamp", parts[parts.length > 2 ? 2 : 0], "annotations",
            Map.of("moniker.spinnaker.io/application", application,
                "moniker.spinnaker.io/cluster", "replicaSet " + name)));
  }

  /** Returns the target of each member, or "-" if the member has nothing to change. */
  private static String resolve(Checkpoint stage, String... members) {
    Map<String, Checkpoint.Target> targets =
        DynamicTarget.of(stage).resolve(List.of(members), (member, arguments) -> list(member), PlanningPool.SHARED);
    return List.of(members).stream().map(targets::get)
        .map(t -> t.disconnected ? "disconnected" : t.error != null ? "error"
            : t.manifestName == null ? "-" : t.manifestName.replace("replicaSet web-", ""))
        .collect(Collectors.joining(" "));
  }

  @Test
  void retiresEachMembersPreviousVersionButNeverItsLatest() {
    for (String action : List.of("disable", "scale 0", "scale 1")) {
      assertEquals("1 0 - error", resolve(stage(action, "second_newest", 1), "0 1 2", "0 2", "2", "0 1"), action);
      assertEquals("0 1 - error", resolve(stage(action, "oldest", 0), "0 1 2", "1 2", "2", "0"), action);
      assertEquals("2 -", resolve(stage(action, "newest", 2), "0 1 2", "0 1"), action);
    }
  }

  @Test
  void failsMembersThatLackAVersionThatTheStageNeeds() {
    for (String action : List.of("enable", "patch", "scale 2")) {
      assertEquals("1 0 error 1", resolve(stage(action, "second_newest", 1), "0 1 2", "0 2", "2", "0 1"), action);
      assertEquals("0 1 error", resolve(stage(action, "oldest", 0), "0 1 2", "1 2", "2"), action);
      assertEquals("2 error", resolve(stage(action, "newest", 2), "0 1 2", "0 1"), action);
    }
  }

  @Test
  void deletesNoSecondVersionInARetry() {
    assertEquals("- 0", resolve(stage("delete", "oldest", 0), "1 2", "0 1 2"));
    assertEquals("- 1", resolve(stage("delete", "second_newest", 1), "0 2", "0 1 2"));
    assertEquals("0 1 - error", resolve(stage("delete", "second_newest", 1), "0 2", "1 2", "2", "1"));
  }

  @Test
  void scalesUpIfAnyMemberGrows() {
    assertEquals("2 2 error", resolve(stage("scale 5", "newest", 2), "2:6", "2:1", "1"));
  }

  @Test
  void comparesSizesWithinEachMember() {
    String[] members = {"0:5 1:1 2:3", "0:1 1:5 2:3", "0 1 2", "2"};
    assertEquals("0 1 2 2", resolve(stage("patch", "largest", 0), members));
    assertEquals("0 1 2 -", resolve(stage("disable", "largest", 0), members));
    assertEquals("1 0 0 -", resolve(stage("delete", "smallest", 1), members));
  }

  @Test
  void selectsTheOnlyVersionOfAGroup() {
    for (String criteria : List.of("newest", "oldest", "largest", "smallest")) {
      assertEquals("0 0", resolve(stage("delete", criteria, 0), "0:1", "0:2"), criteria);
    }
  }

  @Test
  void ordersVersionsByTheirFirstCreationInTheGroup() {
    assertEquals("1 1", resolve(stage("disable", "second_newest", 1), "1:2:7 2", "1 2"));
  }

  @Test
  void failsIfTheVersionsAreUnknown() {
    assertEquals("1 disconnected error", resolve(stage("delete", "newest", 1), "1", "disconnected", "invalid"));
    assertEquals("error", resolve(stage("delete", "oldest", 0), "1 2"));
    assertThrows(IllegalArgumentException.class, () -> resolve(stage("delete", "third_newest", 0), "0"));
  }

  @Test
  void ignoresStagesWithoutADynamicTarget() {
    assertNull(DynamicTarget.of(stage("delete", "", 0)));
    assertNull(DynamicTarget.of(stage("undoRollout", "newest", 0)));
  }
}
