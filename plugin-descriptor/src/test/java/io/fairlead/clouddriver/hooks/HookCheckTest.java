package io.fairlead.clouddriver.hooks;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.objectweb.asm.ClassWriter;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.tree.ClassNode;
import org.objectweb.asm.tree.MethodNode;

/** Checks the real plugin against the Clouddriver that it is compiled with, after changing one of its classes. */
class HookCheckTest {
  private static final Path PLUGIN = Path.of("target/classes");
  private static final String TASK = "com.netflix.spinnaker.clouddriver.data.task.Task";
  private static final String EXECUTOR = "com.netflix.spinnaker.clouddriver.jobs.JobExecutor";
  private static final String JOB_STATE = "com.netflix.spinnaker.clouddriver.model.JobState";
  private static final int JAVA_99 = 143;

  /** The first entry of the class path, which has the changed classes. */
  @TempDir Path changes;

  private List<Path> classPath() {
    List<Path> entries = new ArrayList<>(List.of(changes));
    for (String entry : System.getProperty("java.class.path").split(File.pathSeparator)) {
      if (entry.endsWith(".jar")) {
        entries.add(Path.of(entry));
      }
    }
    return entries;
  }

  private void change(String className, Consumer<ClassNode> edit) throws IOException {
    try (ClassFiles classes = new ClassFiles(classPath())) {
      ClassNode type = classes.find(className.replace('.', '/')).orElseThrow();
      edit.accept(type);
      ClassWriter writer = new ClassWriter(0);
      type.accept(writer);

      Path file = changes.resolve(type.name + ".class");
      Files.createDirectories(file.getParent());
      Files.write(file, writer.toByteArray());
    }
  }

  private Set<String> check(String release, String... list) throws IOException {
    return HookCheck.findBrokenHooks(PLUGIN, ListedClass.parse(List.of(list)), release, classPath());
  }

  @Test
  void readsClassFilesOfAnyJavaVersion() throws IOException {
    change(TASK, type -> type.version = JAVA_99);
    assertEquals(Set.of(), check("main-204"));
  }

  @Test
  void namesRemovedMethodWithItsSeam() throws IOException {
    change(TASK, type -> type.methods.removeIf(method -> method.name.equals("getStartTimeMs")));
    assertEquals(Set.of("[rollout] GroupOperation: missing method " + TASK + ".getStartTimeMs(): long"), check("1.38"));
  }

  @Test
  void namesRemovedFieldWithItsSeam() throws IOException {
    change(JOB_STATE, type -> type.fields.removeIf(field -> field.name.equals("Running")));
    assertEquals(Set.of("[health] RunJobStatus: missing field " + JOB_STATE + ".Running: JobState"), check("1.38"));
  }

  @Test
  void namesMissingClassWithItsSeam() throws IOException {
    List<Path> withoutCaffeine = classPath();
    withoutCaffeine.removeIf(jar -> jar.getFileName().toString().startsWith("caffeine-"));
    Set<String> broken = HookCheck.findBrokenHooks(PLUGIN, List.of(), "1.38", withoutCaffeine);
    assertTrue(broken.contains("[reads] AccountGrants: missing class com.github.benmanes.caffeine.cache.Cache"),
        broken.toString());
  }

  @Test
  void namesAddedMethodThatThePluginMustImplement() throws IOException {
    change(EXECUTOR, type ->
        type.methods.add(new MethodNode(Opcodes.ACC_PUBLIC | Opcodes.ACC_ABSTRACT, "cancel", "(I)V", null, null)));
    assertEquals(Set.of("[commands] AgentJobExecutor: unimplemented method " + EXECUTOR + ".cancel(int): void"),
        check("1.38"));
  }

  @Test
  void namesRemovedListedMemberWithItsFeature() throws IOException {
    String[] list = {"[rollout] Task owners", TASK, "  updateOwnerId(String, _) since 1.30"};
    assertEquals(Set.of(), check("1.38", list));

    change(TASK, type -> type.methods.removeIf(method -> method.name.equals("updateOwnerId")));
    assertEquals(Set.of(), check("1.29", list));
    for (String release : List.of("1.30", "2026.2.3", "main-204", "0.1.0-SNAPSHOT")) {
      assertEquals(Set.of("[rollout] Task owners: missing member of " + TASK + ": updateOwnerId(String, _)"),
          check(release, list), release);
    }
  }

  @Test
  void expectsMemberUntilItsLastRelease() throws IOException {
    String[] list = {"[rollout] Tasks", TASK, "  removed() until 2026.4"};
    for (String release : List.of("1.38", "2026.4.3")) {
      assertEquals(Set.of("[rollout] Tasks: missing member of " + TASK + ": removed()"), check(release, list), release);
    }
    for (String release : List.of("2027.0.0", "main-204")) {
      assertEquals(Set.of(), check(release, list), release);
    }
  }

  @Test
  void comparesTypesAndAcceptsAnyAlternative() throws IOException {
    String missing = "[rollout] Tasks: missing member of " + TASK + ": ";
    assertEquals(
        Set.of(missing + "getId(_)", missing + "getId(): int", missing + "fail(String)", missing + "<init>()",
            "[rollout] Tasks: missing class example.Removed"),
        check("1.38", "[rollout] Tasks", "example.Moved | " + TASK, "  getId(_) | getId(): String", "  getId(_)",
            "  getId(): int", "  fail(String)", "  <init>()", "example.Removed", "example.Added since 2026.4"));
  }

  @Test
  void rejectsInvalidList() {
    for (List<String> list : List.of(List.of(TASK), List.of("[rollout] Tasks", "  getId()"),
        List.of("[rollout] Tasks", TASK, "  getId() before 1.30"))) {
      assertThrows(IllegalArgumentException.class, () -> ListedClass.parse(list), list.toString());
    }
  }
}
