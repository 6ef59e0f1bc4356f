package io.fairlead.clouddriver.optional.shared;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;

/** The configuration that kubectl derives from Clouddriver's pod. */
public final class InClusterConfig {
  /** Where Kubernetes mounts a pod's service account. */
  public static final Path SERVICE_ACCOUNT_DIR = Path.of("/var/run/secrets/kubernetes.io/serviceaccount");

  private final Path serviceAccount;
  private final Function<String, String> environment;

  /** {@code serviceAccount} is the directory of this pod's token. */
  public InClusterConfig(Path serviceAccount, Function<String, String> environment) {
    this.serviceAccount = serviceAccount;
    this.environment = environment;
  }

  /** Reports whether kubectl would find the configuration. */
  public boolean isPresent() {
    return !server().isEmpty() && Files.isRegularFile(serviceAccount.resolve("token"));
  }

  /** Returns the protocol's {@code InspectionResult.Pod}. */
  public Map<String, String> toMessage() throws IOException {
    return Map.of("server", server(), "certificateAuthority", readIfPresent("ca.crt"), "namespace", namespace());
  }

  /** Returns an equivalent kubeconfig. */
  public byte[] toKubeconfig() throws IOException {
    if (server().isEmpty()) {
      throw new IOException("Clouddriver is not running in a pod (KUBERNETES_SERVICE_HOST is not set)");
    }
    ObjectNode config = BridgeClient.JSON.createObjectNode().put("apiVersion", "v1").put("kind", "Config")
        .put("current-context", "pod");
    config.putArray("clusters").addObject().put("name", "pod").putObject("cluster").put("server", server())
        .put("certificate-authority", serviceAccount.resolve("ca.crt").toString());
    config.putArray("users").addObject().put("name", "pod").putObject("user")
        .put("tokenFile", serviceAccount.resolve("token").toString());
    config.putArray("contexts").addObject().put("name", "pod").putObject("context").put("cluster", "pod")
        .put("user", "pod").put("namespace", namespace());
    return config.toString().getBytes(StandardCharsets.UTF_8);
  }

  private String server() {
    String host = variable("KUBERNETES_SERVICE_HOST");
    String port = variable("KUBERNETES_SERVICE_PORT");
    if (host.isEmpty() || port.isEmpty()) {
      return "";
    }
    return "https://" + (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }

  private String namespace() throws IOException {
    String namespace = variable("POD_NAMESPACE");
    if (namespace.isEmpty()) {
      namespace = readIfPresent("namespace").trim();
    }
    return namespace.isEmpty() ? "default" : namespace;
  }

  private String variable(String name) {
    return Objects.toString(environment.apply(name), "");
  }

  private String readIfPresent(String name) throws IOException {
    Path file = serviceAccount.resolve(name);
    return Files.exists(file) ? Files.readString(file) : "";
  }
}
