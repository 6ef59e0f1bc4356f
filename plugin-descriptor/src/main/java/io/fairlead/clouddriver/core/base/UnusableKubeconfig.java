package io.fairlead.clouddriver.core.base;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.springframework.util.ReflectionUtils;

/**
 * Gives agent accounts and groups credentials that reach no cluster. A Clouddriver that bypasses the plugin's executor
 * then fails, instead of deploying to its own cluster.
 *
 * <p>The kubeconfig is well-formed, because Kubernetes clients replace an empty one with the pod's service account. If
 * the plugin cannot write it, accounts get an empty file with a context that does not exist, which clients reject.
 *
 * <p>The bridge still sends {@code serviceAccount: true}, because earlier plugins would forward the kubeconfig's flags.
 */
public final class UnusableKubeconfig {
  private static final String CONTEXT = "fairlead-agent-account";
  private static final String FILE_NAME = "unusable-kubeconfig.yaml";
  /** Clouddriver rejects an account whose kubeconfig it cannot read. */
  private static final String EMPTY_FILE = "/dev/null";
  private static final String KUBECONFIG_FLAG = "--kubeconfig=";
  /** The CA file cannot exist, so clients fail before they connect. No server can listen on port 0. */
  private static final byte[] CONTENT = String.join("\n",
      "apiVersion: v1",
      "kind: Config",
      "current-context: " + CONTEXT,
      "contexts:",
      "- name: " + CONTEXT,
      "  context: {cluster: " + CONTEXT + ", user: " + CONTEXT + "}",
      "clusters:",
      "- name: " + CONTEXT,
      "  cluster:",
      "    server: https://127.0.0.1:0",
      "    certificate-authority: /dev/null/this-account-works-only-through-the-fairlead-plugin",
      "users:",
      "- name: " + CONTEXT,
      "  user: {token: none}",
      "").getBytes(StandardCharsets.UTF_8);

  private final Path file;

  public UnusableKubeconfig(Path stateDir) {
    file = stateDir.resolve(FILE_NAME).toAbsolutePath();
  }

  /** Returns a copy of an account definition that has this kubeconfig as its credentials. */
  public JsonNode applyTo(JsonNode definition) {
    if (!definition.isObject()) {
      throw new IllegalArgumentException("the definition is not an object");
    }
    ObjectNode copy = definition.deepCopy();
    return copy.put("serviceAccount", false).put("kubeconfigFile", prepareFile()).put("context", CONTEXT);
  }

  /** Throws if Clouddriver's account type would drop the kubeconfig, which would leave the pod's service account. */
  public static void requireSupport(Class<?> accountType) {
    for (String field : List.of("kubeconfigFile", "context")) {
      if (ReflectionUtils.findField(accountType, field) == null) {
        throw new IllegalArgumentException("this Clouddriver's accounts have no " + field
            + ", so the account could reach Clouddriver's own cluster; " + SelfCheck.UNSUPPORTED_RELEASE_FIX);
      }
    }
  }

  /** Returns kubectl's arguments without the flags that select this kubeconfig. The bridge rejects those flags. */
  public static List<String> removeFlags(List<String> arguments) {
    List<String> remaining = new ArrayList<>(arguments);
    remaining.remove("--context=" + CONTEXT);
    arguments.stream().filter(UnusableKubeconfig::selectsFile).findFirst().ifPresent(remaining::remove);
    return remaining;
  }

  private static boolean selectsFile(String argument) {
    if (argument == null || !argument.startsWith(KUBECONFIG_FLAG)) {
      return false;
    }
    return argument.equals(KUBECONFIG_FLAG + EMPTY_FILE) || argument.endsWith("/" + FILE_NAME);
  }

  /** Returns the kubeconfig's path. It avoids file channels, which fail if Clouddriver interrupts the thread. */
  private synchronized String prepareFile() {
    if (isWritten()) {
      return file.toString();
    }
    try {
      Files.createDirectories(file.getParent());
      try (OutputStream out = new FileOutputStream(file.toFile())) {
        out.write(CONTENT);
      }
      return file.toString();
    } catch (IOException e) {
      return EMPTY_FILE; // AccountWatcher reports that the state directory is not writable.
    }
  }

  private boolean isWritten() {
    try (InputStream in = new FileInputStream(file.toFile())) {
      return Arrays.equals(CONTENT, in.readNBytes(CONTENT.length + 1));
    } catch (IOException e) {
      return false;
    }
  }
}
