package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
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
import java.util.function.Function;

/**
 * Reads the credentials to which an account's definition only refers, as Clouddriver does: a file, also one of a config server; a secret; the
 * service account of this pod. They are told to the bridge and nobody else.
 */
final class CredentialResolver {
  /** How long something that was read counts. Config servers and vaults are not asked more often, and a rotation is noticed as soon. */
  private static final Duration CACHE_TTL = Duration.ofMinutes(1);
  /** A kubeconfig or a certificate is smaller. */
  private static final int MAX_FILE_BYTES = 1 << 20;

  private static final class CacheEntry {
    ObjectNode credentials;
    long readAt;
  }

  private final Function<String, String> localPath;
  private final Path serviceAccount;
  private final Function<String, String> environment;
  // below: guarded by this
  private final Map<String, CacheEntry> cache = new HashMap<>();
  private final Map<String, Set<String>> requestedFiles = new HashMap<>();

  /** localPath: where Clouddriver has a file, by the name that a definition has for it. serviceAccount: the directory of this pod's token. */
  CredentialResolver(Function<String, String> localPath, Path serviceAccount, Function<String, String> environment) {
    this.localPath = localPath;
    this.serviceAccount = serviceAccount;
    this.environment = environment;
  }

  /** Whether a definition, as Clouddriver has read it, lacks its credentials. */
  static boolean hasExternalCredentials(JsonNode definition) {
    return definition.path("serviceAccount").asBoolean() || !definition.path("kubeconfigFile").asText("").isEmpty();
  }

  /** What the bridge is told of an account ({@code Credentials} of the protocol). */
  synchronized ObjectNode resolve(String name, Callable<JsonNode> definition) {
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
      Path directory = null; // where the names of files begin; what is no file may name none
      byte[] kubeconfig;
      if (account.path("serviceAccount").asBoolean()) {
        kubeconfig = inClusterKubeconfig();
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
          throw new IOException("the kubeconfig references the file " + path + ", but a kubeconfig that comes from a secret must not reference files");
        }
        files.put(path, readFile(directory.resolve(path)));
      }
      credentials.put("kubeconfig", kubeconfig);
      credentials.set("files", files);
    } catch (Exception e) { // whatever Clouddriver's own means throw
      credentials.put("problem", e.getMessage() == null ? e.toString() : e.getMessage());
    }
    return credentials;
  }

  /** Makes the next report have these files, which the kubeconfig of an account names. */
  synchronized void requestFiles(String name, Collection<String> paths) {
    if (requestedFiles.computeIfAbsent(name, n -> new TreeSet<>()).addAll(paths)) {
      cache.remove(name);
    }
  }

  /** Has an account be read anew, because it was changed. */
  synchronized void invalidate(String name) {
    cache.remove(name);
  }

  /** Keeps nothing of other accounts. */
  synchronized void retain(Set<String> names) {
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

  /** What kubectl does in a pod without a kubeconfig. */
  private byte[] inClusterKubeconfig() throws IOException {
    String host = environment.apply("KUBERNETES_SERVICE_HOST");
    String port = environment.apply("KUBERNETES_SERVICE_PORT");
    if (host == null || port == null) {
      throw new IOException("Clouddriver is not running in a pod (KUBERNETES_SERVICE_HOST is not set)");
    }
    ObjectNode config = BridgeClient.JSON.createObjectNode().put("apiVersion", "v1").put("kind", "Config").put("current-context", "pod");
    config.putArray("clusters").addObject().put("name", "pod").putObject("cluster")
        .put("server", "https://" + (host.contains(":") ? "[" + host + "]" : host) + ":" + port)
        .put("certificate-authority", serviceAccount.resolve("ca.crt").toString());
    config.putArray("users").addObject().put("name", "pod").putObject("user").put("tokenFile", serviceAccount.resolve("token").toString());
    config.putArray("contexts").addObject().put("name", "pod").putObject("context").put("cluster", "pod").put("user", "pod");
    return config.toString().getBytes(StandardCharsets.UTF_8);
  }
}
