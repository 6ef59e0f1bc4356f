package io.fairlead.clouddriver.optional.rollout;

import static io.fairlead.clouddriver.optional.shared.Maps.asMap;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import com.netflix.spinnaker.clouddriver.orchestration.events.OperationEvent;
import io.fairlead.clouddriver.core.base.DisplayText;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.BridgeRetry;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Asks the bridge to validate the fairlead.io annotations of an operation's manifests before the operation runs. */
final class ManifestValidation {
  private static final String ANNOTATION_PREFIX = "fairlead.io/";
  private static final String VERIFY_ANNOTATION = ANNOTATION_PREFIX + "verify";
  private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);

  private final BridgeClient bridge;
  private final BridgeRetry retry;
  private final String account;
  /** The annotated manifests, reduced to the fields that the protocol allows. */
  private final List<Map<String, Object>> manifests = new ArrayList<>();
  private boolean hasVerification;

  ManifestValidation(BridgeClient bridge, BridgeRetry retry, String account, List<Map<?, ?>> allManifests) {
    this.bridge = bridge;
    this.retry = retry;
    this.account = account;
    allManifests.forEach(this::addIfAnnotated);
  }

  private void addIfAnnotated(Map<?, ?> manifest) {
    Map<?, ?> metadata = asMap(manifest.get("metadata"));
    Map<String, Object> annotations = selectAnnotations(manifest);
    String template = "CronJob".equals(manifest.get("kind")) ? "jobTemplate" : "template";
    Map<String, Object> templateAnnotations = selectAnnotations(asMap(asMap(manifest.get("spec")).get(template)));
    if (annotations.isEmpty() && templateAnnotations.isEmpty()) {
      return;
    }
    hasVerification |= annotations.containsKey(VERIFY_ANNOTATION);
    Map<String, Object> reducedMetadata = new HashMap<>(Map.of("annotations", annotations));
    // A Job often has only a name prefix, which identifies it equally well in a message.
    putIfString(reducedMetadata, "name", metadata.get("generateName"));
    putIfString(reducedMetadata, "name", metadata.get("name"));
    putIfString(reducedMetadata, "namespace", metadata.get("namespace"));
    Map<String, Object> reduced = new HashMap<>(Map.of("metadata", reducedMetadata));
    putIfString(reduced, "apiVersion", manifest.get("apiVersion"));
    putIfString(reduced, "kind", manifest.get("kind"));
    if (!templateAnnotations.isEmpty()) {
      reduced.put("spec", Map.of(template, Map.of("metadata", Map.of("annotations", templateAnnotations))));
    }
    manifests.add(reduced);
  }

  /** Returns the fairlead.io annotations, and without their values, those whose prefix might be misspelled. */
  private static Map<String, Object> selectAnnotations(Map<?, ?> object) {
    Map<String, Object> selected = new HashMap<>();
    asMap(asMap(object.get("metadata")).get("annotations")).forEach((key, value) -> {
      String name = String.valueOf(key);
      if (name.startsWith(ANNOTATION_PREFIX)) {
        selected.put(name, value);
      } else if (name.endsWith("/fail-after") || name.endsWith("/wait") || name.endsWith("/verify")) {
        selected.put(name, "");
      }
    });
    return selected;
  }

  private static void putIfString(Map<String, Object> target, String key, Object value) {
    if (value instanceof String) {
      target.put(key, value);
    }
  }

  /** Throws if an annotation is invalid, or if the bridge cannot be asked. A core-only bridge validates nothing. */
  void run() {
    if (manifests.isEmpty()) {
      return;
    }
    JsonNode response;
    try {
      response = retry.run(account,
          () -> bridge.call("ValidateManifests", Map.of("account", account, "manifests", manifests), CALL_TIMEOUT),
          e -> !(e instanceof BridgeClient.RejectedException) && !BridgeClient.isUnimplemented(e));
    } catch (IOException e) {
      if (BridgeClient.isUnimplemented(e)) {
        rejectVerification();
        return;
      }
      throw new IllegalStateException("account \"" + account + "\": cannot validate the fairlead.io annotations: "
          + e.getMessage() + "; nothing was changed", e);
    }
    JsonNode problems = response.path("problems");
    if (problems.size() > 0) {
      StringBuilder message =
          new StringBuilder("account \"" + account + "\": invalid annotations; nothing was changed");
      problems.forEach(problem -> message.append('\n').append(problem.asText()));
      throw new IllegalArgumentException(DisplayText.format(message.toString()));
    }
  }

  /** Throws if there is a verification Job, which a core-only bridge would run before the workloads are healthy. */
  private void rejectVerification() {
    if (hasVerification) {
      throw new IllegalStateException("account \"" + account + "\": annotation " + VERIFY_ANNOTATION
          + " is not supported by this bridge; nothing was changed");
    }
  }

  /**
   * Returns an operation that runs this validation first. An operation without annotations is returned unchanged,
   * because its class name appears in the task log and in Clouddriver's metrics.
   */
  AtomicOperation<Object> before(AtomicOperation<Object> operation, HookGuard guard) {
    return manifests.isEmpty() ? operation : new ValidatedOperation(operation, guard);
  }

  private final class ValidatedOperation implements AtomicOperation<Object> {
    private final AtomicOperation<Object> delegate;
    private final HookGuard guard;

    ValidatedOperation(AtomicOperation<Object> delegate, HookGuard guard) {
      this.delegate = delegate;
      this.guard = guard;
    }

    @Override
    public Object operate(List<Object> priorOutputs) {
      guard.watch(() -> {
        run();
        return null;
      });
      return delegate.operate(priorOutputs);
    }

    @Override
    public Collection<OperationEvent> getEvents() {
      return ClouddriverOperations.getEvents(delegate);
    }
  }
}
