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
final class References {
  /** How long something that was read counts. Config servers and vaults are not asked more often, and a rotation is noticed as soon. */
  private static final Duration AGE = Duration.ofMinutes(1);
  /** A kubeconfig or a certificate is smaller. */
  private static final int MAXIMUM_BYTES = 1 << 20;

  private static final class Read {
    ObjectNode said;
    long at;
  }

  private final Function<String, String> localPath;
  private final Path serviceAccount;
  private final Function<String, String> environment;
  // below: guarded by this
  private final Map<String, Read> read = new HashMap<>();
  private final Map<String, Set<String>> wanted = new HashMap<>();

  /** localPath: where Clouddriver has a file, by the name that a definition has for it. serviceAccount: the directory of this pod's token. */
  References(Function<String, String> localPath, Path serviceAccount, Function<String, String> environment) {
    this.localPath = localPath;
    this.serviceAccount = serviceAccount;
    this.environment = environment;
  }

  /** Whether a definition, as Clouddriver has read it, lacks its credentials. */
  static boolean refers(JsonNode definition) {
    return definition.path("serviceAccount").asBoolean() || !definition.path("kubeconfigFile").asText("").isEmpty();
  }

  /** What the bridge is told of an account ({@code Credentials} of the protocol). */
  synchronized ObjectNode of(String name, Callable<JsonNode> definition) {
    Read r = read.computeIfAbsent(name, n -> new Read());
    if (r.said == null || System.nanoTime() - r.at >= AGE.toNanos()) {
      r.said = tell(name, definition);
      r.at = System.nanoTime();
    }
    return r.said;
  }

  private ObjectNode tell(String name, Callable<JsonNode> definition) {
    ObjectNode said = Bridge.JSON.createObjectNode().put("account", name);
    try {
      JsonNode account = definition.call();
      said.put("context", account.path("context").asText(""));
      Path directory = null; // where the names of files begin; what is no file may name none
      byte[] kubeconfig;
      if (account.path("serviceAccount").asBoolean()) {
        kubeconfig = ofThisPod();
        directory = serviceAccount;
      } else if (refers(account)) {
        Path file = Path.of(localPath.apply(account.path("kubeconfigFile").asText()));
        kubeconfig = content(file);
        directory = file.toAbsolutePath().getParent();
      } else {
        kubeconfig = account.path("kubeconfigContents").asText("").getBytes(StandardCharsets.UTF_8);
      }
      ObjectNode files = Bridge.JSON.createObjectNode();
      for (String path : wanted.getOrDefault(name, Set.of())) {
        if (directory == null) {
          throw new IOException("the kubeconfig references the file " + path + ", but a kubeconfig that comes from a secret must not reference files");
        }
        files.put(path, content(directory.resolve(path)));
      }
      said.put("kubeconfig", kubeconfig);
      said.set("files", files);
    } catch (Exception e) { // whatever Clouddriver's own means throw
      said.put("problem", e.getMessage() == null ? e.toString() : e.getMessage());
    }
    return said;
  }

  /** Makes the next report have these files, which the kubeconfig of an account names. */
  synchronized void want(String name, Collection<String> paths) {
    if (wanted.computeIfAbsent(name, n -> new TreeSet<>()).addAll(paths)) {
      read.remove(name);
    }
  }

  /** Has an account be read anew, because it was changed. */
  synchronized void forget(String name) {
    read.remove(name);
  }

  /** Keeps nothing of other accounts. */
  synchronized void retain(Set<String> names) {
    read.keySet().retainAll(names);
    wanted.keySet().retainAll(names);
  }

  private static byte[] content(Path file) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      byte[] content = in.readNBytes(MAXIMUM_BYTES + 1);
      if (content.length > MAXIMUM_BYTES) {
        throw new IOException(file + " is larger than " + MAXIMUM_BYTES + " bytes");
      }
      return content;
    }
  }

  /** What kubectl does in a pod without a kubeconfig. */
  private byte[] ofThisPod() throws IOException {
    String host = environment.apply("KUBERNETES_SERVICE_HOST");
    String port = environment.apply("KUBERNETES_SERVICE_PORT");
    if (host == null || port == null) {
      throw new IOException("Clouddriver is not running in a pod (KUBERNETES_SERVICE_HOST is not set)");
    }
    ObjectNode config = Bridge.JSON.createObjectNode().put("apiVersion", "v1").put("kind", "Config").put("current-context", "pod");
    config.putArray("clusters").addObject().put("name", "pod").putObject("cluster")
        .put("server", "https://" + (host.contains(":") ? "[" + host + "]" : host) + ":" + port)
        .put("certificate-authority", serviceAccount.resolve("ca.crt").toString());
    config.putArray("users").addObject().put("name", "pod").putObject("user").put("tokenFile", serviceAccount.resolve("token").toString());
    config.putArray("contexts").addObject().put("name", "pod").putObject("context").put("cluster", "pod").put("user", "pod");
    return config.toString().getBytes(StandardCharsets.UTF_8);
  }
}
