package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.fairlead.clouddriver.core.Settings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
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

  @Test
  void requiresMutualTlsForRemoteBridge() {
    String p = Settings.PREFIX;
    assertEquals(List.of(), findProblems(p + "bridge", "http://localhost:9092"));
    assertEquals(List.of(), findProblems(p + "bridge", "http://[::1]:9092"));
    assertEquals(List.of(), findProblems(p + "bridge", "https://fairlead-bridge:9092/", p + "certificateFile",
        "/t/tls.crt", p + "keyFile", "/t/tls.key", p + "caFile", "/t/ca.crt"));
    assertProblem("requires mutual TLS", p + "bridge", "http://fairlead-bridge:9092");
    assertProblem("requires mutual TLS", p + "bridge", "http://10.1.2.3:9092");
    assertProblem("requires mutual TLS", p + "bridge", "http://127.0.0.1.evil.example:9092");
    assertProblem("keyFile: required", p + "bridge", "https://fairlead-bridge:9092", p + "certificateFile",
        "/t/tls.crt", p + "caFile", "/t/ca.crt");
    assertProblem("\"127.0.0.1:9092\" is not a valid address", p + "bridge", "127.0.0.1:9092");
    assertProblem("\"ftp://x\" is not a valid address", p + "bridge", "ftp://x");
    assertProblem("is not a valid address", p + "bridge", "https:///x");
  }
}
