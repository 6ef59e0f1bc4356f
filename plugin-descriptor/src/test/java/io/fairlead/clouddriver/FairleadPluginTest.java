package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.kork.plugins.api.spring.PrivilegedSpringPlugin;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.spi.ToolProvider;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pf4j.DefaultPluginDescriptor;
import org.pf4j.DefaultPluginManager;
import org.pf4j.PluginWrapper;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

class FairleadPluginTest {
  static final URL PLUGIN_CLASSES = FairleadPlugin.class.getProtectionDomain().getCodeSource().getLocation();
  static final Map<String, Object> SQL_CACHE = Map.of("sql.enabled", "true", "sql.cache.enabled", "true");
  static final Map<String, Object> ARMORY = Map.of("armory.kubesvc.enabled", "true");
  /** Matches the classes without which no plugin can be loaded. */
  static final Pattern FRAMEWORK = Pattern.compile(
      "org\\.(pf4j|slf4j)\\..*|.*\\.PrivilegedSpringPlugin|org\\.springframework\\.beans\\.factory\\..*");
  /** Matches the classes that only the hooks for Jobs, polls and tasks, and the clients of Orca and Fiat use. */
  static final Pattern OPTIONAL = Pattern.compile(
      "com\\.netflix\\.spinnaker\\.clouddriver\\.model\\.Job.*|org\\.(aopalliance|jooq|springframework\\.aop)\\..*"
          + "|com\\.github\\.benmanes\\.caffeine\\..*|com\\.netflix\\.spinnaker\\.cats\\.cache\\.Cache"
          + "|org\\.springframework\\.web\\.context\\.request\\..*"
          + "|okhttp3\\..*");
  /** Matches the classes that the build copies into the jar. */
  static final Pattern BUNDLED = Pattern.compile("com\\.fasterxml\\.jackson\\..*");

  /** Starts the plugin in a Clouddriver that lacks the hidden classes, and returns Clouddriver's beans. */
  static DefaultListableBeanFactory start(Predicate<String> isHidden, Map<String, Object> settings) throws Exception {
    return start(PLUGIN_CLASSES, isHidden, settings);
  }

  static DefaultListableBeanFactory start(URL classes, Predicate<String> isHidden, Map<String, Object> settings)
      throws Exception {
    ClassLoader application = new ClassLoader(FairleadPluginTest.class.getClassLoader()) {
      @Override
      protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
        if (isHidden.test(name) || name.startsWith("io.fairlead.")) {
          throw new ClassNotFoundException(name);
        }
        return super.loadClass(name, resolve);
      }
    };
    // The loader stays open, because the beans load more classes when they are used.
    ClassLoader loader = new URLClassLoader(new URL[] {classes}, application);
    PrivilegedSpringPlugin plugin = (PrivilegedSpringPlugin) loader.loadClass(FairleadPlugin.class.getName())
        .getConstructor(PluginWrapper.class)
        .newInstance(new PluginWrapper(new DefaultPluginManager(), new DefaultPluginDescriptor(), null, loader));
    StandardEnvironment environment = new StandardEnvironment();
    environment.getPropertySources().addFirst(new MapPropertySource("test", settings));
    DefaultListableBeanFactory beans = new DefaultListableBeanFactory();
    beans.registerSingleton("environment", environment);
    plugin.registerBeanDefinitions(beans);
    return beans;
  }

  @Test
  void reportsHealthInSpringBoot2And3() throws Exception {
    HealthIndicator indicator = start(name -> false, ARMORY).getBean(HealthIndicator.class);
    assertEquals("UNKNOWN", indicator.health().getStatus().getCode());
    assertTrue(indicator.getHealth(true).getDetails().get("refused").toString().contains("armory.kubesvc.enabled"));
    assertEquals(Map.of(), indicator.getHealth(false).getDetails());
    assertEquals(indicator, indicator);
  }

  @Test
  void reportsHealthInSpringBoot4() throws Exception {
    org.springframework.boot.health.contributor.HealthIndicator indicator =
        start(name -> name.startsWith("org.springframework.boot.actuate."), ARMORY)
            .getBean(org.springframework.boot.health.contributor.HealthIndicator.class);
    assertEquals("UNKNOWN", indicator.health().getStatus().getCode());
    assertTrue(indicator.health(true).getDetails().get("refused").toString().contains("armory.kubesvc.enabled"));
    assertEquals(Map.of(), indicator.health(false).getDetails());
  }

  @Test
  void startsWithoutHealthTypes() throws Exception {
    List<String> beans =
        List.of(start(name -> name.startsWith("org.springframework.boot."), SQL_CACHE).getBeanDefinitionNames());
    assertTrue(beans.contains("fairleadAccounts") && !beans.contains("fairleadHealthIndicator"), beans.toString());
  }

  @Test
  void keepsTheReleasedBeanNames() throws Exception {
    Set<String> released = Set.of("fairleadAccounts", "fairleadAccountSource", "fairleadAnchors",
        "fairleadBuiltInReporter", "fairleadControllerCheck", "fairleadFiatMonitor", "fairleadHeaderReport",
        "fairleadHealthIndicator", "fairleadInspections", "fairleadProbes", "fairleadCacheProbe", "fairleadReads",
        "fairleadReadsStarter", "fairleadReloader", "fairleadStageReporter", "fairleadStorage", "fairleadTaskLeases",
        "fairleadPollListener");
    assertEquals(released, Set.of(start(name -> false, SQL_CACHE).getBeanDefinitionNames()));
  }

  @Test
  void startsWithoutOptionalClasses() throws Exception {
    assertTrue(start(OPTIONAL.asMatchPredicate(), SQL_CACHE).containsBean("fairleadAccounts"));
  }

  @Test
  void staysDisabledIfAnyRequiredClassHasMoved() throws Exception {
    for (String moved : RequiredClasses.NAMES) {
      DefaultListableBeanFactory beans = start(moved::equals, SQL_CACHE);
      assertEquals(List.of("fairleadHealthIndicator"), List.of(beans.getBeanDefinitionNames()), moved);
      String reason = beans.getBean(HealthIndicator.class).health().getDetails().get("refused").toString();
      assertTrue(reason.contains("this Clouddriver has no " + moved + "; upgrade Fairlead"), reason);
    }
  }

  /** Returns the classes of Clouddriver that the plugin's packages need, if their names match a pattern. */
  private static Set<String> findNeededClasses(String dependencies, String packagePattern) {
    Pattern dependency =
        Pattern.compile("io\\.fairlead\\.clouddriver\\." + packagePattern + "\\S+ +-> ((?:com|org)\\.\\S+)");
    return dependency.matcher(dependencies).results().map(match -> match.group(1))
        .filter(FRAMEWORK.asMatchPredicate().or(OPTIONAL.asMatchPredicate()).negate())
        .filter(BUNDLED.asMatchPredicate().negate()).collect(Collectors.toCollection(TreeSet::new));
  }

  @Test
  void listsEveryClassThatTheCompiledPluginNeeds() throws Exception {
    StringWriter output = new StringWriter();
    PrintWriter writer = new PrintWriter(output);
    assertEquals(0, ToolProvider.findFirst("jdeps").orElseThrow()
        .run(writer, writer, "-verbose:class", Path.of(PLUGIN_CLASSES.toURI()).toString()));
    String dependencies = output.toString();

    Map<String, Set<String>> needed = new TreeMap<>();
    Map<String, Set<String>> listed = new TreeMap<>();
    needed.put("core", findNeededClasses(dependencies, "(?!optional\\.)"));
    listed.put("core", new TreeSet<>(RequiredClasses.NAMES));
    // The shared classes have no list, so they may need only what the core needs.
    needed.get("core").addAll(findNeededClasses(dependencies, "optional\\.shared\\."));
    for (OptionalParts.Entry part : OptionalParts.ALL) {
      needed.put(part.name, findNeededClasses(dependencies, "optional\\." + part.name + "\\."));
      needed.get(part.name).removeAll(needed.get("core"));
      listed.put(part.name, new TreeSet<>(RequiredClasses.BY_PART.getOrDefault(part.name, List.of())));
    }
    assertEquals(needed, listed);
  }

  /** Returns the self-check warnings in a Clouddriver that has the SQL cache, and none of the beans with a hook. */
  private static String readWarnings(Path dir, Map<String, Object> extraSettings) throws Exception {
    try (FakeBridge bridge = new FakeBridge(dir)) {
      Map<String, Object> settings = new HashMap<>(SQL_CACHE);
      settings.put(Settings.PREFIX + "bridge", bridge.settings().bridge);
      settings.put(Settings.PREFIX + "secretFile", dir + "/secret");
      settings.putAll(extraSettings);
      DefaultListableBeanFactory beans = start(name -> false, settings);
      beans.getBean("fairleadControllerCheck", SmartInitializingSingleton.class).afterSingletonsInstantiated();
      String warnings = beans.getBean(HealthIndicator.class).health().getDetails().get("warnings").toString();
      beans.destroySingletons();
      return warnings;
    }
  }

  @Test
  void warnsIfClouddriverHasNoFiatClient(@TempDir Path dir) throws Exception {
    String warnings = readWarnings(dir, Map.of());
    assertTrue(warnings.contains("has no Fiat client"), warnings);
  }

  @Test
  void warnsIfAnEnabledCleanupJobIsNotGuarded(@TempDir Path dir) throws Exception {
    String cleanup = "sql.unknown-agent-cleanup-agent.enabled";
    String warnings = readWarnings(dir, Map.of(cleanup, "true"));
    assertTrue(warnings.contains("set " + cleanup + " to false"), warnings);

    List<Map<String, Object>> withoutJob = List.of(Map.of(), Map.of(cleanup, "false"),
        Map.of(cleanup, "true", "sql.read-only", "true"), Map.of(cleanup, "true", "sql.cache.enabled", "false"));
    for (Map<String, Object> settings : withoutJob) {
      assertFalse(readWarnings(dir, settings).contains(cleanup), settings.toString());
    }
  }
}
