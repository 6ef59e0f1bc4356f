package io.fairlead.clouddriver.hooks;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.objectweb.asm.tree.ClassNode;

/**
 * Names each hook of the plugin that does not resolve in a Clouddriver, with the feature that depends on it. The suite
 * integration/hooks runs it. The test environment compiles this package alone, so it must not use the plugin's classes.
 */
public final class HookCheck {
  private HookCheck() {}

  /** Prints one line for each broken hook. The class path is in a file, because it can exceed a command line. */
  public static void main(String[] arguments) throws IOException {
    if (arguments.length != 4) {
      throw new IllegalArgumentException("usage: HookCheck PLUGIN_JAR HOOK_LIST RELEASE CLASS_PATH_FILE");
    }
    List<Path> clouddriver = new ArrayList<>();
    for (String entry : Files.readString(Path.of(arguments[3])).strip().split(File.pathSeparator)) {
      clouddriver.add(Path.of(entry));
    }
    List<ListedClass> list = ListedClass.parse(Files.readAllLines(Path.of(arguments[1])));
    findBrokenHooks(Path.of(arguments[0]), list, arguments[2], clouddriver).forEach(System.out::println);
  }

  static Set<String> findBrokenHooks(Path plugin, List<ListedClass> list, String release, List<Path> clouddriver)
      throws IOException {
    List<Path> classPath = new ArrayList<>(List.of(plugin));
    classPath.addAll(clouddriver);

    Set<String> broken = new TreeSet<>();
    try (ClassFiles classes = new ClassFiles(classPath)) {
      for (ClassNode type : ClassFiles.readPlugin(plugin)) {
        String user = type.name.substring(type.name.lastIndexOf('/') + 1);
        for (String problem : CompiledReferences.findProblems(type, classes)) {
          broken.add("[" + ClassFiles.seamOf(type) + "] " + user + ": " + problem);
        }
      }
      for (ListedClass listed : list) {
        for (String problem : listed.findProblems(classes, release)) {
          broken.add("[" + listed.seam + "] " + listed.feature + ": " + problem);
        }
      }
    }
    return broken;
  }
}
