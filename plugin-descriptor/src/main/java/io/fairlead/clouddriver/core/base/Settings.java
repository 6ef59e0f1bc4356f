package io.fairlead.clouddriver.core.base;

import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.TreeSet;
import java.util.function.Consumer;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.EnumerablePropertySource;
import org.springframework.core.env.Environment;
import org.springframework.core.env.PropertySource;

/** The plugin's settings under {@code spinnaker.extensibility.plugins.Fairlead.Bridge.config}. */
public final class Settings {
  public static final String PREFIX = "spinnaker.extensibility.plugins.Fairlead.Bridge.config.";
  private static final List<String> KEYS = List.of("bridge", "secretFile", "certificateFile", "keyFile", "caFile",
      "stateDir", "startTimeoutSeconds", "fastReads", "holds.enabled", "holds.timeout", "holds.max-concurrent");
  private static final String IDENTITY_GUIDE_URL =
      "https://github.com/fairlead/fairlead/blob/main/docs/reference/access.md#plugin-authentication";
  private static final String DEFAULT_BRIDGE = "http://127.0.0.1:9092";

  /** Base URL of the bridge's plugin endpoint. */
  public final String bridge;
  /** The shared secret that the bridge creates, on a volume that only the two containers mount. Not used with HTTPS. */
  public final Path secretFile;
  /** PEM files for HTTPS: the client certificate, its key and the trusted CAs. Null if not set. */
  public final Path certificateFile, keyFile, caFile;
  /** The directory that stores the last known accounts. */
  public final Path stateDir;
  /** How long Clouddriver waits at startup for the first complete account list. */
  public final Duration startTimeout;
  /** The command timeout, which is Clouddriver's own limit for kubectl. */
  public final Duration commandTimeout;
  /** Why the bridge cannot be called, or null. The plugin stays active, so that moved accounts do not fall back. */
  public final String addressProblem;

  public Settings(String bridge, Path secretFile, Path[] tls, Path stateDir, Duration startTimeout,
      Duration commandTimeout) {
    this.bridge = bridge.trim().replaceAll("/+$", "");
    this.secretFile = secretFile;
    this.certificateFile = tls[0];
    this.keyFile = tls[1];
    this.caFile = tls[2];
    this.stateDir = stateDir;
    this.startTimeout = startTimeout;
    this.commandTimeout = commandTimeout;
    this.addressProblem = findAddressProblem();
  }

  /** {@code onError} receives a sentence for each setting that is ignored. */
  public static Settings read(Environment env, Consumer<String> onError) {
    reportUnknownKeys(env, onError);
    Path secretFile = Path.of(env.getProperty(PREFIX + "secretFile", "/var/run/fairlead/secret").trim());
    String stateDir = env.getProperty(PREFIX + "stateDir");
    return new Settings(
        env.getProperty(PREFIX + "bridge", DEFAULT_BRIDGE),
        secretFile,
        new Path[] {optionalPath(env, "certificateFile"), optionalPath(env, "keyFile"), optionalPath(env, "caFile")},
        stateDir != null ? Path.of(stateDir.trim()) : secretFile.toAbsolutePath().getParent(),
        Duration.ofSeconds(readPositiveLong(env, PREFIX + "startTimeoutSeconds", 60, 1_000_000_000, onError)),
        Duration.ofMinutes(readPositiveLong(env, "jobs.local.timeout-minutes", 10, 10_000_000, onError)));
  }

  /** Returns Clouddriver's limit of concurrent tasks. Releases without a limit get the default of later ones. */
  public static int readMaxTaskThreads(Environment env, Consumer<String> onError) {
    return (int) readPositiveLong(env, "clouddriver.operations.executor.max-threads", 500, Integer.MAX_VALUE, onError);
  }

  private static Path optionalPath(Environment env, String name) {
    String value = env.getProperty(PREFIX + name, "");
    return value.isBlank() ? null : Path.of(value.trim());
  }

  /** Returns the problems that prevent reading the settings. Each identifies the setting to change. */
  public static List<String> findProblems(Environment env) {
    for (String name : List.of("secretFile", "certificateFile", "keyFile", "caFile", "stateDir")) {
      try {
        Path.of(env.getProperty(PREFIX + name, "").trim());
      } catch (InvalidPathException e) {
        return List.of(PREFIX + name + ": invalid path: " + e.getReason()
            + " (non-ASCII characters require a UTF-8 locale)");
      }
    }
    return List.of();
  }

  /** Returns why the plugin must not call the bridge's address, with the setting to change, or null. */
  private String findAddressProblem() {
    URI address;
    try {
      address = new URI(bridge);
    } catch (URISyntaxException e) {
      address = URI.create("");
    }
    boolean isHttps = "https".equalsIgnoreCase(address.getScheme());
    boolean isHttp = "http".equalsIgnoreCase(address.getScheme());
    if (address.getHost() == null || !(isHttps || isHttp)) {
      return PREFIX + "bridge: \"" + bridge + "\" is not a valid address; use " + DEFAULT_BRIDGE
          + " for a bridge in the same pod, or https://HOST:9092";
    }

    if (isHttp && !isLoopback(address.getHost())) {
      return PREFIX + "bridge: \"" + bridge + "\" is outside this pod and requires mutual TLS. "
          + "Use https://, set plugin.mutualTLS on the bridge, "
          + "and set certificateFile, keyFile, and caFile on the plugin (" + IDENTITY_GUIDE_URL + ")";
    }

    boolean hasCertificates = certificateFile != null && keyFile != null && caFile != null;
    if (isHttps && !hasCertificates) {
      return PREFIX + "certificateFile, keyFile and caFile are required when the bridge address uses https; "
          + "run \"fairlead plugin certificate\" to create the certificate, key, and CA files ("
          + IDENTITY_GUIDE_URL + ")";
    }
    return null;
  }

  private static boolean isLoopback(String host) {
    return host.equalsIgnoreCase("localhost") || host.matches("127(\\.\\d{1,3}){3}") || host.equals("[::1]");
  }

  /** Reads a boolean whose default is true. */
  public static boolean readBoolean(Environment env, String key, Consumer<String> onError) {
    String value = env.getProperty(key, "true").trim();
    if (value.equalsIgnoreCase("false")) {
      return false;
    }
    if (!value.equalsIgnoreCase("true")) {
      onError.accept(key + " is \"" + value + "\" but must be true or false; using true");
    }
    return true;
  }

  /** Reads a positive integer. {@code max} keeps durations in nanoseconds from overflowing a long. */
  public static long readPositiveLong(Environment env, String key, long defaultValue, long max,
      Consumer<String> onError) {
    String value = env.getProperty(key);
    try {
      long number = value == null ? defaultValue : Long.parseLong(value.trim());
      if (number > 0 && number <= max) {
        return number;
      }
    } catch (NumberFormatException e) { // Reported below.
    }
    onError.accept(key + " is \"" + value + "\" but must be an integer from 1 to " + max + "; using " + defaultValue);
    return defaultValue;
  }

  /** Reports unknown settings, so that a typo does not silently select a default. */
  private static void reportUnknownKeys(Environment env, Consumer<String> onError) {
    if (!(env instanceof ConfigurableEnvironment)) {
      return;
    }
    TreeSet<String> unknown = new TreeSet<>();
    for (PropertySource<?> source : ((ConfigurableEnvironment) env).getPropertySources()) {
      if (source instanceof EnumerablePropertySource) {
        for (String name : ((EnumerablePropertySource<?>) source).getPropertyNames()) {
          if (name.startsWith(PREFIX) && !KEYS.contains(name.substring(PREFIX.length()))) {
            unknown.add(name);
          }
        }
      }
    }
    unknown.forEach(name -> onError.accept("ignoring unknown setting " + name + "; valid settings are " + KEYS));
  }
}
