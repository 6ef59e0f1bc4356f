package io.fairlead.clouddriver.hooks;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.ByteBuffer;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.tree.ClassNode;

/** Reads the classes of a class path and of the JDK. It loads no class, so any JVM can inspect any release. */
final class ClassFiles implements AutoCloseable {
  /** The seam of the classes that are directly in the plugin's package. */
  static final String ROOT_SEAM = "root";
  private static final String PLUGIN_PACKAGE = "io/fairlead/clouddriver/";
  private static final int MAJOR_VERSION_OFFSET = 6;

  private final URLClassLoader resources;
  private final Map<String, Optional<ClassNode>> classes = new HashMap<>();

  ClassFiles(List<Path> classPath) throws IOException {
    List<URL> urls = new ArrayList<>();
    for (Path entry : classPath) {
      urls.add(entry.toRealPath().toUri().toURL());
    }
    resources = new URLClassLoader(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader());
  }

  /** Returns the plugin's own classes in a jar or a directory, with their code. */
  static List<ClassNode> readPlugin(Path plugin) throws IOException {
    if (Files.isDirectory(plugin)) {
      return readTree(plugin.resolve(PLUGIN_PACKAGE));
    }
    try (FileSystem jar = FileSystems.newFileSystem(plugin, (ClassLoader) null)) {
      return readTree(jar.getPath(PLUGIN_PACKAGE));
    }
  }

  private static List<ClassNode> readTree(Path directory) throws IOException {
    List<ClassNode> types = new ArrayList<>();
    try (Stream<Path> files = Files.walk(directory)) {
      for (Path file : files.filter(path -> path.toString().endsWith(".class")).collect(Collectors.toList())) {
        types.add(parse(Files.readAllBytes(file), ClassReader.SKIP_DEBUG));
      }
    }
    return types;
  }

  private static ClassNode parse(byte[] content, int options) {
    ClassNode type = new ClassNode();
    new ClassReader(content).accept(type, options);
    return type;
  }

  static boolean isPluginClass(ClassNode type) {
    return type.name.startsWith(PLUGIN_PACKAGE);
  }

  /** Returns the seam of one of the plugin's classes, which is the last element of its package. */
  static String seamOf(ClassNode type) {
    String[] path = type.name.substring(PLUGIN_PACKAGE.length()).split("/");
    return path.length == 1 ? ROOT_SEAM : path[path.length - 2];
  }

  /** Returns the class with an internal name, such as java/util/Map$Entry, without its code. */
  Optional<ClassNode> find(String name) {
    return classes.computeIfAbsent(name, this::read);
  }

  private Optional<ClassNode> read(String name) {
    try (InputStream file = resources.getResourceAsStream(name + ".class")) {
      if (file == null) {
        return Optional.empty();
      }
      byte[] content = file.readAllBytes();
      // ASM rejects the version of any later Java, although the declarations of members keep their format.
      ByteBuffer.wrap(content).putShort(MAJOR_VERSION_OFFSET, (short) Opcodes.V17);
      return Optional.of(parse(content, ClassReader.SKIP_CODE));
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read the class " + name, e);
    }
  }

  /** Returns a class, its superclasses and then its interfaces. It omits the classes that do not exist. */
  Set<ClassNode> hierarchy(String name) {
    Set<ClassNode> types = new LinkedHashSet<>();
    find(name).ifPresent(type -> {
      types.add(type);
      if (type.superName != null) {
        types.addAll(hierarchy(type.superName));
      }
      type.interfaces.forEach(implemented -> types.addAll(hierarchy(implemented)));
    });
    return types;
  }

  @Override
  public void close() throws IOException {
    resources.close();
  }
}
