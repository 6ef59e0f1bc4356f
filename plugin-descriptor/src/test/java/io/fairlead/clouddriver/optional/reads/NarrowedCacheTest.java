package io.fairlead.clouddriver.optional.reads;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.cats.cache.Cache;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.optional.probes.ProbeScenario;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.reflect.Method;
import java.lang.reflect.Type;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.spi.ToolProvider;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.util.ReflectionUtils;

/** Runs the compiled plugin with a Cache interface that is recompiled to return sets instead of collections. */
class NarrowedCacheTest {
  /** The methods that return sets in Spinnaker's pull request 7643. */
  private static final String IDENTIFIER_METHODS = ".*Identifiers";
  private static final String CLUSTER = "kubernetes.v2:logical:clusters:a:shop:c";

  @TempDir Path dir;

  @ParameterizedTest
  @ValueSource(strings = {IDENTIFIER_METHODS, ".*"})
  void servesFastReads(String narrowedMethods) throws Throwable {
    runWithSets(FastReadsScenario.class, narrowedMethods);
  }

  @ParameterizedTest
  @ValueSource(strings = {IDENTIFIER_METHODS, ".*"})
  void probesTheCache(String narrowedMethods) throws Throwable {
    runWithSets(ProbeScenario.class, narrowedMethods);
  }

  @Test
  void linksToNoSpinnakerMethodThatReturnsACollection() throws Exception {
    List<String> arguments = new ArrayList<>(List.of("-v", "-p"));
    try (Stream<Path> files = Files.walk(locationOf(ReadInterceptor.class))) {
      files.map(Path::toString).filter(name -> name.endsWith(".class")).forEach(arguments::add);
    }
    String constants = runTool("javap", arguments);

    assertTrue(constants.contains("// com/netflix/"), "javap prints no references");
    Pattern call = Pattern.compile("Methodref .*// com/netflix/\\S+\\)Ljava/(util/Collection|lang/Iterable);");
    assertEquals(List.of(), call.matcher(constants).results().map(MatchResult::group).collect(Collectors.toList()));
  }

  public static class FakeCacheUtils {
    Cache cache = Proxies.wrap(Cache.class, (method, arguments) -> Set.of("found by Clouddriver"));

    Collection<?> call(String name, Class<?> secondType, String type, Object second) {
      Method method = ReflectionUtils.findMethod(Cache.class, name, String.class, secondType);
      return (Collection<?>) ReflectionUtils.invokeMethod(method, cache, type, second);
    }
  }

  public static class FakeProvider {
    public Collection<?> search(FakeCacheUtils utils, String glob) {
      return utils.call("filterIdentifiers", String.class, "clusters", glob);
    }

    public Collection<?> getApplication(FakeCacheUtils utils, String id) {
      return utils.call("getAll", Collection.class, "clusters", List.of(id));
    }
  }

  public static class FastReadsScenario implements Executable {
    @Override
    public void execute() throws Exception {
      List<String> paths = new ArrayList<>();
      try (FakeSqlCache sql = new FakeSqlCache();
          ReadInterceptor interceptor = new ReadInterceptor(FakeCacheUtils.class.getName(),
              Set.of(FakeProvider.class.getName()), () -> 0, (path, reason) -> paths.add(path + reason))) {
        sql.execute("INSERT INTO fairlead_fence VALUES ('a', 1, 1)");
        sql.putRow(CLUSTER, "fairlead:shop", "");
        FakeCacheUtils utils = new FakeCacheUtils();
        interceptor.wrap(utils);
        FakeProvider provider = (FakeProvider) interceptor.wrap(new FakeProvider());
        interceptor.start(sql::database, () -> "a"::equals, account -> true, Duration.ofDays(1));
        assertEquals(List.of("FAST"), paths);

        assertEquals(Set.of(CLUSTER), provider.search(utils, "kubernetes.v2:logical:clusters:*:shop:*"));
        assertEquals(Set.of("found by Clouddriver"), provider.search(utils, "[regex]"));
        assertEquals(1, provider.getApplication(utils, CLUSTER).size());
        assertEquals(Set.of(), utils.call("filterIdentifiers", String.class, "typeWithoutTable", "*"));
        interceptor.check();
        assertEquals(List.of("FAST", "FAST"), paths);
      }
    }
  }

  private void runWithSets(Class<? extends Executable> scenario, String narrowedMethods) throws Throwable {
    Path source = Files.writeString(dir.resolve("Cache.java"), generateCacheSource(narrowedMethods));
    runTool("javac", List.of("-cp", locationOf(Cache.class).toString(), "-d", dir.toString(), source.toString()));
    ClassLoader loader = new ReleaseLoader(dir);
    assertEquals(Set.class,
        loader.loadClass(Cache.class.getName()).getMethod("getIdentifiers", String.class).getReturnType());

    ((Executable) loader.loadClass(scenario.getName()).getConstructor().newInstance()).execute();
  }

  private static String generateCacheSource(String narrowedMethods) {
    StringBuilder source = new StringBuilder("package " + Cache.class.getPackageName() + "; public interface Cache {");
    for (Method method : Cache.class.getMethods()) {
      String result = method.getGenericReturnType().getTypeName().replace('$', '.');
      if (method.getName().matches(narrowedMethods)) {
        result = result.replace("java.util.Collection", "java.util.Set");
      }
      List<String> parameters = new ArrayList<>();
      for (Type type : method.getGenericParameterTypes()) {
        parameters.add(type.getTypeName().replace('$', '.') + " p" + parameters.size());
      }
      source.append(result + " " + method.getName() + "(" + String.join(", ", parameters) + ");\n");
    }
    return source + "enum StoreType {} }";
  }

  private static String runTool(String name, List<String> arguments) {
    StringWriter output = new StringWriter();
    PrintWriter writer = new PrintWriter(output);
    int exitCode = ToolProvider.findFirst(name).orElseThrow().run(writer, writer, arguments.toArray(String[]::new));
    assertEquals(0, exitCode, output::toString);
    return output.toString();
  }

  private static Path locationOf(Class<?> type) throws Exception {
    return Path.of(type.getProtectionDomain().getCodeSource().getLocation().toURI());
  }

  /** Loads the plugin and Clouddriver's cache types again, and prefers the classes in a directory. */
  private static final class ReleaseLoader extends ClassLoader {
    private final Path recompiled;

    ReleaseLoader(Path recompiled) {
      super(NarrowedCacheTest.class.getClassLoader());
      this.recompiled = recompiled;
    }

    @Override
    protected synchronized Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
      if (!name.startsWith("io.fairlead.") && !name.startsWith("com.netflix.spinnaker.cats.")) {
        return super.loadClass(name, resolve);
      }
      Class<?> loaded = findLoadedClass(name);
      if (loaded != null) {
        return loaded;
      }

      String file = name.replace('.', '/') + ".class";
      try (InputStream in = Files.exists(recompiled.resolve(file)) ? Files.newInputStream(recompiled.resolve(file))
          : getResourceAsStream(file)) {
        if (in == null) {
          throw new ClassNotFoundException(name);
        }
        byte[] code = in.readAllBytes();
        return defineClass(name, code, 0, code.length);
      } catch (IOException e) {
        throw new ClassNotFoundException(name, e);
      }
    }
  }
}
