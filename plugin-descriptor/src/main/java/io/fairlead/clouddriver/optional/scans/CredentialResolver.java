package io.fairlead.clouddriver.optional.scans;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.optional.shared.InClusterConfig;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;

/**
 * Resolves the credentials that an account definition references, as Clouddriver does: a local or config server file, a
 * secret, or this pod's service account. The credentials are sent only to the bridge.
 *
 * <p>Requests call {@link #invalidate}, which never waits for a read. One background thread calls all other methods.
 */
final class CredentialResolver {
  /** Limits both the request rate to config servers and vaults and the time to detect a rotation. */
  private static final Duration CACHE_TTL = Duration.ofMinutes(1);
  /** Larger than any kubeconfig or certificate. */
  private static final int MAX_FILE_BYTES = 1 << 20;

  private static final class CacheEntry {
    ObjectNode credentials;
    long readAt;
  }

  private final Function<String, String> localPath;
  private final Path serviceAccount;
  private final InClusterConfig inCluster;
  private final Map<String, CacheEntry> cache = new ConcurrentHashMap<>();
  private final Map<String, Set<String>> requestedFiles = new HashMap<>();

  /**
   * {@code localPath} maps a file name in a definition to Clouddriver's local copy. {@code serviceAccount} is the
   * directory of this pod's token.
   */
  CredentialResolver(Function<String, String> localPath, Path serviceAccount, Function<String, String> environment) {
    this.localPath = localPath;
    this.serviceAccount = serviceAccount;
    this.inCluster = new InClusterConfig(serviceAccount, environment);
  }

  /** Reports whether a definition, as parsed by Clouddriver, references its credentials instead of containing them. */
  static boolean hasExternalCredentials(JsonNode definition) {
    return definition.path("serviceAccount").asBoolean() || !definition.path("kubeconfigFile").asText("").isEmpty();
  }

  /** Returns an account's credentials as the protocol's {@code Credentials}. */
  ObjectNode resolve(String name, Callable<JsonNode> definition) {
    CacheEntry entry = cache.computeIfAbsent(name, n -> new CacheEntry());
    if (entry.credentials == null || System.nanoTime() - entry.readAt >= CACHE_TTL.toNanos()) {
      entry.credentials = readCredentials(name, definition);
      entry.readAt = System.nanoTime();
    }
    return entry.credentials;
  }

  private ObjectNode readCredentials(String name, Callable<JsonNode> definition) {
    ObjectNode credentials = BridgeClient.JSON.createObjectNode().put("account", name);
    try {
      JsonNode account = definition.call();
      credentials.put("context", account.path("context").asText(""));
      // The base for relative paths. Null for an inline kubeconfig, which must not reference files.
      Path directory = null;
      byte[] kubeconfig;
      if (account.path("serviceAccount").asBoolean()) {
        kubeconfig = inCluster.toKubeconfig();
        directory = serviceAccount;
      } else if (hasExternalCredentials(account)) {
        Path file = Path.of(localPath.apply(account.path("kubeconfigFile").asText()));
        kubeconfig = readFile(file);
        directory = file.toAbsolutePath().getParent();
      } else {
        kubeconfig = account.path("kubeconfigContents").asText("").getBytes(StandardCharsets.UTF_8);
      }
      ObjectNode files = BridgeClient.JSON.createObjectNode();
      for (String path : requestedFiles.getOrDefault(name, Set.of())) {
        if (directory == null) {
          throw new IOException("the kubeconfig references the file " + path
              + ", but a kubeconfig that comes from a secret must not reference files");
        }
        files.put(path, readFile(directory.resolve(path)));
      }
      credentials.put("kubeconfig", kubeconfig);
      credentials.set("files", files);
    } catch (Exception e) { // Clouddriver's resolvers can throw any exception.
      credentials.put("problem", e.getMessage() == null ? e.toString() : e.getMessage());
    }
    return credentials;
  }

  /** Adds files that the account's kubeconfig references to the next report. */
  void requestFiles(String name, Collection<String> paths) {
    if (requestedFiles.computeIfAbsent(name, n -> new TreeSet<>()).addAll(paths)) {
      cache.remove(name);
    }
  }

  /** Drops the cached credentials of an account that has changed. */
  void invalidate(String name) {
    cache.remove(name);
  }

  /** Drops the state of all accounts except the given ones. */
  void retain(Set<String> names) {
    cache.keySet().retainAll(names);
    requestedFiles.keySet().retainAll(names);
  }

  private static byte[] readFile(Path file) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      byte[] content = in.readNBytes(MAX_FILE_BYTES + 1);
      if (content.length > MAX_FILE_BYTES) {
        throw new IOException(file + " is larger than " + MAX_FILE_BYTES + " bytes");
      }
      return content;
    }
  }
}
