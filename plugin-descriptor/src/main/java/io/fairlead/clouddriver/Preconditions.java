package io.fairlead.clouddriver;

import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.base.Settings;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.springframework.core.env.Environment;

/** Checks the Clouddriver settings that the plugin requires. Each problem identifies the setting to change. */
final class Preconditions {
  private static final String ARMORY_GUIDE_URL =
      "https://github.com/fairlead/fairlead/blob/main/docs/guides/migrate-from-armory.md";
  private static final String DATABASES_URL =
      "https://github.com/fairlead/fairlead/blob/main/docs/reference/databases.md#mysql";
  /** The schemes that the bridge's package dsn accepts. */
  private static final Pattern SUPPORTED_URL =
      Pattern.compile("(?i)jdbc:(aws-wrapper:|p6spy:|otel:|tracing:)?(mysql|mariadb|postgresql):");
  /** Captures the start of a URL, which cannot contain credentials. */
  private static final Pattern SCHEME = Pattern.compile("(?s)(jdbc:(?:[\\w+-]+:){0,2}).*");

  private Preconditions() {}

  /** Returns the reasons why the plugin must stay disabled, or an empty list. */
  static List<String> findProblems(Environment env) {
    List<String> problems = new ArrayList<>(Settings.findProblems(env));
    // Two plugins that both replace kubectl and the account source would undo each other's work.
    if (isEnabled(env, "spinnaker.extensibility.plugins.Armory.Kubesvc.enabled")) {
      problems.add(
          "the Armory.Kubesvc plugin is enabled; set spinnaker.extensibility.plugins.Armory.Kubesvc.enabled to false ("
          + ARMORY_GUIDE_URL + ")");
    }
    if (isEnabled(env, "armory.kubesvc.enabled")) {
      problems.add(
          "the Armory Scale Agent built into this Clouddriver is enabled; set armory.kubesvc.enabled to false ("
          + ARMORY_GUIDE_URL + ")");
    }
    String url = env.getProperty("sql.connectionPools.default.jdbcUrl",
        env.getProperty("sql.connection-pools.default.jdbc-url", ""));
    // A value without the jdbc: prefix is a secret reference, which Clouddriver resolves later.
    boolean usesSqlCache = findCache(env).equals(SelfCheck.SQL_CACHE);
    if (usesSqlCache && url.startsWith("jdbc:") && !SUPPORTED_URL.matcher(url).lookingAt()) {
      problems.add("Clouddriver's database is not supported (sql.connectionPools.default.jdbcUrl begins with \""
          + SCHEME.matcher(url).replaceFirst("$1") + "\"); "
          + "the bridge supports only MySQL, MariaDB and PostgreSQL ("
          + DATABASES_URL + ")");
    }
    return problems;
  }

  /** Returns where Clouddriver keeps its cache, as the protocol's {@code SelfCheck.cache}. */
  static String findCache(Environment env) {
    // Clouddriver enables the SQL cache for any value of sql.cache.enabled other than false.
    if (isEnabled(env, "sql.enabled") && !isDisabled(env, "sql.cache.enabled", "false")) {
      return SelfCheck.SQL_CACHE;
    }
    return isDisabled(env, "redis.enabled", "true") || isDisabled(env, "redis.cache.enabled", "true") ? "memory"
        : "redis";
  }

  private static boolean isDisabled(Environment env, String key, String defaultValue) {
    return "false".equalsIgnoreCase(env.getProperty(key, defaultValue).trim());
  }

  private static boolean isEnabled(Environment env, String key) {
    return "true".equalsIgnoreCase(env.getProperty(key, "false").trim());
  }
}
