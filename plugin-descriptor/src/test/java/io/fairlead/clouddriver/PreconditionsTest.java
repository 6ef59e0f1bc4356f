package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

class PreconditionsTest {
  private static List<String> findProblems(String... changes) {
    return Preconditions.findProblems(environment(changes));
  }

  private static StandardEnvironment environment(String... changes) {
    Map<String, Object> settings = new HashMap<>(Map.of(
        "sql.enabled", true, "sql.cache.enabled", "true",
        "sql.connectionPools.default.jdbcUrl", "jdbc:mysql://mysql:3306/clouddriver"));
    for (int i = 0; i < changes.length; i += 2) {
      settings.put(changes[i], changes[i + 1]);
    }
    StandardEnvironment env = new StandardEnvironment();
    env.getPropertySources().addFirst(new MapPropertySource("test", settings));
    return env;
  }

  private static void assertProblem(String want, String... changes) {
    List<String> problems = findProblems(changes);
    assertEquals(1, problems.size(), problems.toString());
    assertTrue(problems.get(0).contains(want), problems.get(0));
    assertTrue(problems.get(0).contains("https://"), "no link: " + problems.get(0));
  }

  @Test
  void acceptsMySqlAndMariaDb() {
    assertEquals(List.of(), findProblems());
    assertEquals(List.of(), findProblems("sql.connectionPools.default.jdbcUrl", "jdbc:mariadb://m/clouddriver"));
    assertEquals(List.of(), findProblems("sql.connectionPools.default.jdbcUrl",
        "encrypted:secrets-manager!r:us-west-2!s:clouddriver!k:url"));
    assertEquals(List.of(), findProblems("spinnaker.extensibility.plugins.Armory.Kubesvc.enabled", "false",
        "armory.kubesvc.enabled", "false"));
  }

  @Test
  void rejectsArmoryScaleAgent() {
    assertProblem("set spinnaker.extensibility.plugins.Armory.Kubesvc.enabled to false",
        "spinnaker.extensibility.plugins.Armory.Kubesvc.enabled", "true");
    assertProblem("set armory.kubesvc.enabled to false", "armory.kubesvc.enabled", "TRUE");
  }

  @Test
  void acceptsAndReportsEveryCache() {
    assertEquals(List.of(), findProblems("sql.enabled", "false"));
    assertEquals("sql", Preconditions.findCache(environment()));
    assertEquals("redis", Preconditions.findCache(new StandardEnvironment()));
    assertEquals("redis", Preconditions.findCache(environment("sql.cache.enabled", "false")));
    assertEquals("memory", Preconditions.findCache(environment("sql.enabled", "false", "redis.enabled", "false")));
  }

  @Test
  void acceptsSameUrlsAsBridge() throws IOException {
    // The tests of the bridge's package dsn read the same file.
    for (String line : Files.readAllLines(Path.of("src/test/resources/jdbc-urls.txt"))) {
      List<String> problems = findProblems("sql.connectionPools.default.jdbcUrl", line.split(" ")[1]);
      assertEquals(line.startsWith("accept"), problems.isEmpty(), line);
      assertFalse(problems.toString().contains("hunter2"), line);
    }
  }

  @Test
  void rejectsOtherDatabaseWithoutLeakingUrl() {
    assertProblem("begins with \"jdbc:sqlserver:\"", "sql.connectionPools.default.jdbcUrl",
        "jdbc:sqlserver://user:hunter2@db/clouddriver");
    assertTrue(!findProblems("sql.connectionPools.default.jdbcUrl", "jdbc:sqlserver://user:hunter2@db/clouddriver")
        .toString().contains("hunter2"));
  }

  /** Returns the settings for a bridge address, with the given TLS settings. */
  private static Settings readSettings(String bridge, String... tlsSettings) {
    List<String> changes = new ArrayList<>(List.of(Settings.PREFIX + "bridge", bridge));
    for (String name : tlsSettings) {
      changes.addAll(List.of(Settings.PREFIX + name, "/tls/" + name));
    }
    StandardEnvironment environment = environment(changes.toArray(String[]::new));
    assertEquals(List.of(), Preconditions.findProblems(environment), "an inactive plugin cannot hide moved accounts");
    return Settings.read(environment, error -> {});
  }

  private static void assertAddressProblem(String want, Settings settings) {
    assertTrue(String.valueOf(settings.addressProblem).contains(want), settings.addressProblem);
    IOException failure = assertThrows(BridgeClient.NotStartedException.class,
        () -> new BridgeClient(settings).call("GetStatus", Map.of(), Duration.ofSeconds(1)));
    assertEquals(settings.addressProblem, failure.getMessage());
  }

  @Test
  void staysActiveButCallsNoRemoteBridgeWithoutMutualTls() {
    assertNull(readSettings("http://localhost:9092").addressProblem);
    assertNull(readSettings("http://[::1]:9092").addressProblem);
    assertNull(readSettings("https://fairlead-bridge:9092/", "certificateFile", "keyFile", "caFile").addressProblem);

    for (String remote : List.of("fairlead-bridge", "10.1.2.3", "127.0.0.1.evil.example")) {
      assertTrue(readSettings("http://" + remote + ":9092").addressProblem.contains("requires mutual TLS"), remote);
    }
    assertAddressProblem("keyFile and caFile are required",
        readSettings("https://127.0.0.1:9092", "certificateFile", "caFile"));
    for (String invalid : List.of("127.0.0.1:9092", "ftp://x", "https:///x")) {
      assertAddressProblem("\"" + invalid + "\" is not a valid address", readSettings(invalid));
    }
  }
}
