package io.fairlead.clouddriver.hooks;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.objectweb.asm.tree.ClassNode;

/** Compares hooks.txt with the names that the compiled plugin uses. */
class HookListTest {
  /** The placeholder for a missing name, and the methods that every proxy handles. */
  private static final Set<String> IGNORED_NAMES = Set.of("", "equals", "hashCode", "toString");
  private static List<String> lines;
  private static Map<String, Set<String>> namesBySeam;
  private static Map<String, Set<String>> constantsBySeam;

  @BeforeAll
  static void readPlugin() throws Exception {
    lines = Files.readAllLines(Path.of("hooks.txt"));
    List<ClassNode> plugin = ClassFiles.readPlugin(Path.of("target/classes"));
    // RequiredClasses repeats the compiled references, which HookCheck reads from the jar. OptionalParts names only
    // the plugin's own classes.
    plugin.removeIf(type -> type.name.endsWith("/RequiredClasses") || type.name.contains("/OptionalParts"));
    ReflectiveNames names = new ReflectiveNames(plugin);
    namesBySeam = names.listNames();
    constantsBySeam = names.listConstants();
  }

  /** Reports whether a seam's code can serve a listed class. */
  private static boolean serves(String seam, ListedClass listed) {
    return seam.equals(listed.seam);
  }

  private static Set<String> memberNames(ListedClass listed) {
    Set<String> names = new HashSet<>();
    listed.members.forEach(entry ->
        entry.alternatives.stream().filter(ListedMember::hasName).forEach(member -> names.add(member.name)));
    return names;
  }

  private static boolean lists(ListedClass listed, String seam, String name) {
    if (listed.names.alternatives.stream().anyMatch(type -> type.equals(name) || type.endsWith("." + name))) {
      return true;
    }
    return serves(seam, listed) && memberNames(listed).contains(name);
  }

  private static Set<String> findUnlisted(List<String> listLines) {
    List<ListedClass> list = ListedClass.parse(listLines);
    Set<String> unlisted = new TreeSet<>();
    namesBySeam.forEach((seam, names) -> {
      for (String name : names) {
        if (!IGNORED_NAMES.contains(name) && list.stream().noneMatch(listed -> lists(listed, seam, name))) {
          unlisted.add("[" + seam + "] " + name);
        }
      }
    });
    return unlisted;
  }

  private static Set<String> findUnused(List<String> listLines) {
    Set<String> unused = new TreeSet<>();
    for (ListedClass listed : ListedClass.parse(listLines)) {
      for (String name : memberNames(listed)) {
        boolean isUsed = constantsBySeam.entrySet().stream()
            .anyMatch(seam -> serves(seam.getKey(), listed) && seam.getValue().contains(name));
        if (!isUsed) {
          unused.add("[" + listed.seam + "] " + name);
        }
      }
      // The plugin can reach a class with members through an object, without its name.
      if (listed.members.isEmpty() && listed.names.alternatives.stream().noneMatch(HookListTest::isNamed)) {
        unused.add("[" + listed.seam + "] " + listed.names);
      }
    }
    return unused;
  }

  private static boolean isNamed(String type) {
    String simpleName = type.substring(type.lastIndexOf('.') + 1);
    return constantsBySeam.values().stream().flatMap(Set::stream).anyMatch(constant -> constant.contains(simpleName));
  }

  @Test
  void listsEveryNameThatThePluginUses() {
    assertEquals(Set.of(), findUnlisted(lines), "add these names to hooks.txt, under a feature of their seam");
  }

  @Test
  void listsOnlyNamesThatThePluginUses() {
    assertEquals(Set.of(), findUnused(lines), "remove these names from hooks.txt");
  }

  @Test
  void findsNamesBehindHelpersConstantsAndComparisons() {
    Set<String> unlisted = findUnlisted(List.of());
    for (String name : List.of("[health] setSucceeded", "[rollout] convertOperation", "[accounts] listByType",
        "[rollout] complete", "[base] kubeconfigFile", "[fiat] executorService", "[probes] DualTaskRepository")) {
      assertTrue(unlisted.contains(name), name);
    }
  }

  @Test
  void findsNamesThatThePluginDoesNotUse() {
    List<String> list = List.of("[fiat] Probes", "example.Job", "  setSucceeded(_)", "example.Unnamed");
    assertEquals(Set.of("[fiat] setSucceeded", "[fiat] example.Unnamed"), findUnused(list));
  }
}
