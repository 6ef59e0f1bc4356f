package io.fairlead.clouddriver.optional.inspections;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.accounts.StoredAccounts;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.optional.shared.InClusterConfig;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;

/** Runs the bridge's read-only kubectl commands with the executables and credentials of built-in accounts. */
final class Inspections implements SmartInitializingSingleton, DisposableBean, Runnable {
  private static final Logger log = LoggerFactory.getLogger(Inspections.class);
  private static final int WORKERS = 4;
  private static final Duration RETRY_DELAY = Duration.ofSeconds(1);
  private static final Set<Set<String>> REVIEW_KINDS =
      Set.of(Set.of("List", "SelfSubjectAccessReview"), Set.of("List", "SelfSubjectRulesReview"));

  private final BridgeClient bridge;
  private final BooleanSupplier isConnected;
  private final Function<String, CredentialsDefinition> definitions;
  private final Function<CredentialsDefinition, List<String>> kubectlPrefix;
  private final InClusterConfig inCluster;
  private final boolean appliesAppLabels;
  private final List<Thread> workers = new ArrayList<>();
  private volatile boolean stopped;

  Inspections(BridgeClient bridge, BooleanSupplier isConnected, Function<String, CredentialsDefinition> definitions,
      Function<CredentialsDefinition, List<String>> kubectlPrefix, InClusterConfig inCluster,
      boolean appliesAppLabels) {
    this.bridge = bridge;
    this.isConnected = isConnected;
    this.definitions = definitions;
    this.kubectlPrefix = kubectlPrefix;
    this.inCluster = inCluster;
    this.appliesAppLabels = appliesAppLabels;
  }

  @Override
  public void afterSingletonsInstantiated() {
    for (int i = 0; i < WORKERS; i++) {
      Thread worker = new Thread(this, "fairlead-inspections-" + i);
      worker.setDaemon(true);
      workers.add(worker);
      worker.start();
    }
  }

  @Override
  public void run() {
    try {
      while (!stopped) {
        if (!isConnected.getAsBoolean() || !serveNext()) {
          Thread.sleep(RETRY_DELAY.toMillis());
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Returns false if a call failed. */
  private boolean serveNext() {
    try {
      JsonNode response = bridge.call("ClaimInspection", Map.of(), BridgeClient.IDLE_TIMEOUT);
      if (response.has("inspection")) {
        bridge.call("ReportInspection", inspect(response.get("inspection")), BridgeClient.IDLE_TIMEOUT);
      }
      return true;
    } catch (Throwable e) { // Also catch errors: nothing replaces a worker.
      log.debug("Fairlead: failed to exchange an inspection with the bridge: {}", e.toString());
      return false;
    }
  }

  /** Returns the protocol's {@code InspectionResult}. */
  Map<String, Object> inspect(JsonNode inspection) throws InterruptedException {
    String id = inspection.path("id").asText();
    try {
      BoundedProcess.Result result = execute(inspection);
      Map<String, Object> message = new HashMap<>(Map.of("id", id, "stdout", result.stdout, "stderr", result.stderr,
          "exitCode", result.exitCode, "appliesAppLabels", appliesAppLabels));
      if (inCluster.isPresent()) {
        message.put("pod", inCluster.toMessage());
      }
      return message;
    } catch (IOException | Reflection.MissingMethodException e) {
      return Map.of("id", id, "problem", String.valueOf(e.getMessage()));
    } catch (RuntimeException | LinkageError e) { // The message could quote credentials.
      String type = (e.getCause() == null ? e : e.getCause()).getClass().getName();
      return Map.of("id", id, "problem", "Clouddriver cannot load the account's credentials (" + type + ")");
    }
  }

  private BoundedProcess.Result execute(JsonNode inspection) throws IOException, InterruptedException {
    if (!isReadOnly(inspection)) {
      throw new IOException("the plugin runs only read-only commands");
    }
    String name = inspection.path("account").asText();
    CredentialsDefinition definition = definitions.apply(name);
    if (definition == null) {
      throw new IOException("Clouddriver has no built-in Kubernetes account with this name");
    }
    if (StoredAccounts.isSealed(definition)) {
      throw new IOException("its kubeconfig is sealed; run \"fairlead account unseal " + name + "\"");
    }

    List<String> command = new ArrayList<>(kubectlPrefix.apply(definition));
    inspection.path("arguments").forEach(argument -> command.add(argument.asText()));
    return BoundedProcess.run(command, inspection.path("stdin").asText().getBytes(StandardCharsets.UTF_8),
        Duration.ofMillis(inspection.path("timeoutMs").asLong()), inspection.path("maxOutputBytes").asInt());
  }

  /** Guards against a mistake in the bridge. It is no security boundary: the bridge can request the credentials. */
  private static boolean isReadOnly(JsonNode inspection) throws IOException {
    JsonNode arguments = inspection.path("arguments");
    switch (arguments.path(0).asText()) {
      case "get":
      case "api-resources":
        return true;
      case "config":
        return "view".equals(arguments.path(1).asText());
      case "create":
        return "--dry-run=client".equals(arguments.path(1).asText()) || isReviewList(inspection.path("stdin").asText());
      default:
        return false;
    }
  }

  private static boolean isReviewList(String stdin) throws IOException {
    return REVIEW_KINDS.contains(Set.copyOf(BridgeClient.JSON.readTree(stdin).findValuesAsText("kind")));
  }

  @Override
  public void destroy() {
    stopped = true;
    workers.forEach(Thread::interrupt);
  }
}
