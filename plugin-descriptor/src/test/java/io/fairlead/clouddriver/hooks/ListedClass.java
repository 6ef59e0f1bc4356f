package io.fairlead.clouddriver.hooks;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.objectweb.asm.tree.ClassNode;

/** A class in hooks.txt, with the members that one feature reaches by name. That file describes the format. */
final class ListedClass {
  private static final Pattern FEATURE = Pattern.compile("\\[([a-z]+)] (.+)");
  private static final Pattern ENTRY = Pattern.compile("( *)(.+?)(?: since (\\d+\\.\\d+)| until (\\d+\\.\\d+))?");
  private static final Pattern RELEASE = Pattern.compile("([1-9]\\d*)\\.(\\d+).*");

  /** One line of the list, which resolves if any of its alternatives does. */
  static final class Entry<T> {
    final List<T> alternatives;
    private final String firstRelease, lastRelease;

    private Entry(List<T> alternatives, Matcher line) {
      this.alternatives = alternatives;
      this.firstRelease = line.group(3);
      this.lastRelease = line.group(4);
    }

    boolean isExpectedIn(String release) {
      if (lastRelease != null) {
        return Arrays.compare(order(release), order(lastRelease)) <= 0;
      }
      return firstRelease == null || Arrays.compare(order(release), order(firstRelease)) >= 0;
    }

    @Override
    public String toString() {
      return alternatives.stream().map(String::valueOf).collect(Collectors.joining(" | "));
    }
  }

  final String seam;
  final String feature;
  final Entry<String> names;
  final List<Entry<ListedMember>> members = new ArrayList<>();

  private ListedClass(String seam, String feature, Entry<String> names) {
    this.seam = seam;
    this.feature = feature;
    this.names = names;
  }

  static List<ListedClass> parse(List<String> lines) {
    List<ListedClass> classes = new ArrayList<>();
    Matcher feature = null;
    ListedClass current = null;
    for (String line : lines) {
      if (line.isBlank() || line.strip().startsWith("#")) {
        continue;
      }
      Matcher heading = FEATURE.matcher(line);
      if (heading.matches()) {
        feature = heading;
        current = null;
        continue;
      }

      Matcher entry = ENTRY.matcher(line);
      if (feature == null || !entry.matches()) {
        throw new IllegalArgumentException("hooks.txt: \"" + line + "\" belongs to no feature");
      }
      List<String> alternatives = List.of(entry.group(2).split(" \\| "));
      if (entry.group(1).isEmpty()) {
        current = new ListedClass(feature.group(1), feature.group(2), new Entry<>(alternatives, entry));
        classes.add(current);
      } else if (current == null) {
        throw new IllegalArgumentException("hooks.txt: \"" + line + "\" belongs to no class");
      } else {
        List<ListedMember> members = alternatives.stream().map(ListedMember::new).collect(Collectors.toList());
        current.members.add(new Entry<>(members, entry));
      }
    }
    return classes;
  }

  /** Returns the position of a release. A build without a release number, such as main-204, is the newest. */
  private static int[] order(String release) {
    Matcher numbers = RELEASE.matcher(release);
    if (!numbers.matches()) {
      return new int[] {Integer.MAX_VALUE};
    }
    return new int[] {Integer.parseInt(numbers.group(1)), Integer.parseInt(numbers.group(2))};
  }

  /** Describes the class or the members that a release should have, but lacks. */
  List<String> findProblems(ClassFiles classes, String release) {
    if (!names.isExpectedIn(release)) {
      return List.of();
    }
    Optional<ClassNode> found =
        names.alternatives.stream().flatMap(name -> classes.find(name.replace('.', '/')).stream()).findFirst();
    if (found.isEmpty()) {
      return List.of("missing class " + names);
    }

    String owner = found.get().name;
    List<String> problems = new ArrayList<>();
    for (Entry<ListedMember> member : members) {
      boolean exists = member.alternatives.stream().anyMatch(alternative -> alternative.existsIn(classes, owner));
      if (!exists && member.isExpectedIn(release)) {
        problems.add("missing member of " + owner.replace('/', '.') + ": " + member);
      }
    }
    return problems;
  }
}
