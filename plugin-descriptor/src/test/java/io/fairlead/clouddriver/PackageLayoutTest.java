package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.File;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.spi.ToolProvider;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks the dependencies between the plugin's packages. It reads the sources, because javac inlines constants. */
class PackageLayoutTest {
  private static final Path SOURCES = Path.of("src/main/java/io/fairlead/clouddriver");
  private static final String ROOT = "";
  /** Matches the qualified name of a class or a wildcard import, and captures its package below the root. */
  private static final Pattern REFERENCE = Pattern.compile("io\\.fairlead\\.clouddriver\\.(?:([a-z.]+)\\.)?[A-Z*]");
  /** The packages that each package may use. A package can use only earlier ones, so there is no cycle. */
  private static final Map<String, Set<String>> ALLOWED = new LinkedHashMap<>();

  static {
    allow("core.base");
    allow("core.queries");
    allow("core.client", "core.base");
    allow("core.commands", "core.base", "core.client");
    allow("core.accounts", "core.base", "core.client", "core.queries");
    allow("core.cache", "core.base", "core.client", "core.commands");
    allow("core", listAllowed());
    allow(ROOT, listAllowed());

    // A part uses no other part, so that each can be deleted alone.
    allow("optional.shared", listAllowedExceptRoot());
    String[] usableByParts = listAllowedExceptRoot();
    OptionalParts.ALL.forEach(part -> allow("optional." + part.name, usableByParts));
  }

  private static void allow(String name, String... dependencies) {
    if (!ALLOWED.keySet().containsAll(List.of(dependencies))) {
      throw new IllegalArgumentException("package " + name + " may use only the packages that are listed before it");
    }
    ALLOWED.put(name, Set.of(dependencies));
  }

  private static String[] listAllowed() {
    return ALLOWED.keySet().toArray(String[]::new);
  }

  private static String[] listAllowedExceptRoot() {
    return ALLOWED.keySet().stream().filter(name -> !name.equals(ROOT)).toArray(String[]::new);
  }

  private static List<Path> listSources() throws IOException {
    try (Stream<Path> files = Files.walk(SOURCES)) {
      return files.filter(Files::isRegularFile).collect(Collectors.toList());
    }
  }

  private static String packageOf(Path file) {
    return SOURCES.relativize(file.getParent()).toString().replace('/', '.');
  }

  @Test
  void listsAndDocumentsEveryPackage() throws IOException {
    Set<String> packages = new TreeSet<>();
    for (Path file : listSources()) {
      packages.add(packageOf(file));
      assertTrue(Files.exists(file.resolveSibling("package-info.java")), file + " has no package-info.java");
    }
    assertEquals(new TreeSet<>(ALLOWED.keySet()), packages);
  }

  @Test
  void packagesUseOnlyTheirAllowedDependencies() throws IOException {
    List<String> violations = new ArrayList<>();
    for (Path file : listSources()) {
      String user = packageOf(file);
      Matcher reference = REFERENCE.matcher(Files.readString(file));
      while (reference.find()) {
        String used = reference.group(1) == null ? ROOT : reference.group(1);
        if (!used.equals(user) && !ALLOWED.getOrDefault(user, Set.of()).contains(used)) {
          violations.add(SOURCES.relativize(file) + " uses the package \"" + used + "\"");
        }
      }
    }
    assertEquals(List.of(), violations, "attach to the core through Part, and to a part through optional.shared");
  }

  @Test
  void coreCompilesWithoutOptionalParts(@TempDir Path output) throws IOException {
    String libraries = Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
        .filter(entry -> entry.endsWith(".jar")).collect(Collectors.joining(File.pathSeparator));
    List<String> arguments = new ArrayList<>(List.of("-proc:none", "-cp", libraries, "-d", output.toString()));
    listSources().stream().filter(file -> !file.startsWith(SOURCES.resolve("optional")))
        .forEach(file -> arguments.add(file.toString()));

    StringWriter errors = new StringWriter();
    PrintWriter writer = new PrintWriter(errors);
    int exitCode = ToolProvider.findFirst("javac").orElseThrow().run(writer, writer, arguments.toArray(String[]::new));

    assertEquals(0, exitCode, errors.toString());
    assertTrue(Files.exists(output.resolve("io/fairlead/clouddriver/FairleadPlugin.class")));
  }

  @Test
  void onlyTheTypeListsHaveSpinnakerClassNamesInStrings() throws IOException {
    Set<String> files = new TreeSet<>();
    for (Path file : listSources()) {
      if (Files.readString(file).contains("\"com.netflix.")) {
        files.add(file.getFileName().toString());
      }
    }
    assertEquals(Set.of("Clouddriver.java", "RequiredClasses.java"), files);
  }
}
