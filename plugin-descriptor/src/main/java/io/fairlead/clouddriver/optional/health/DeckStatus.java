package io.fairlead.clouddriver.optional.health;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.cats.cache.CacheData;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import io.fairlead.clouddriver.core.base.DisplayText;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.queries.QueryScope;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.BinaryOperator;

/**
 * Applies the bridge's health result to a manifest that Deck reads. Deck shows status messages only as tooltips, but it
 * shows events in full and as plain text. Reasons and notices therefore also become events, which exist in no cluster.
 */
public final class DeckStatus {
  /** Returns the application of the cache row with a type and an ID, or null. */
  private final BinaryOperator<String> cachedApplication;

  public DeckStatus(BinaryOperator<String> cachedApplication) {
    this.cachedApplication = cachedApplication;
  }

  /** Returns the application of a cached Kubernetes resource, or null if the resource is not cached. */
  public static String readApplication(ProviderCache cache, String type, String id) {
    CacheData row = QueryScope.withDeadline(() -> cache.get(type, id));
    Object moniker = row == null ? null : row.getAttributes().get("moniker");
    return moniker == null ? null : BridgeClient.JSON.valueToTree(moniker).path("app").textValue();
  }

  /** Like {@link ManifestStatus#apply}, but also adds the events. */
  @SuppressWarnings("unchecked")
  boolean apply(Object manifest, HealthResult health) throws ReflectiveOperationException {
    Object status = Reflection.call(manifest, "getStatus");
    List<Object> events = new ArrayList<>();
    for (JsonNode notice : health.notices) {
      events.add(newEvent(notice.path("reason").asText(), notice.path("message").asText()));
    }
    events.addAll(reasonEvents(status, health));
    boolean pending = ManifestStatus.apply(manifest, health);
    ((List<Object>) Reflection.call(manifest, "getEvents")).addAll(0, events);
    if (health.notices.size() > 0) {
      String notice = health.notices.get(0).path("message").asText();
      Reflection.call(status, "unavailable", DisplayText.formatWithSeparators(notice));
    }
    setApplication(manifest, health.applicationRow);
    return pending;
  }

  /** Returns an event for each line of the bridge's reason, or else for Clouddriver's own message. */
  private static List<Object> reasonEvents(Object status, HealthResult health) throws ReflectiveOperationException {
    Object stable = Reflection.call(status, "getStable"), failed = Reflection.call(status, "getFailed");
    boolean isFailed = health.failed || ManifestStatus.isTrue(failed);
    List<Object> events = new ArrayList<>();
    if (isFailed || health.progressing || !ManifestStatus.isTrue(stable)) {
      String reason = health.reason.isEmpty() ? ManifestStatus.messageOf(isFailed ? failed : stable) : health.reason;
      Objects.toString(reason, "").lines().forEach(line -> events.add(newEvent(isFailed ? "Failed" : "Waiting", line)));
    }
    return events;
  }

  /** Deck shows the reason only if the event has a count. */
  private static Map<String, Object> newEvent(String reason, String message) {
    return Map.of("apiVersion", "v1", "kind", "Event", "type", "Warning", "reason", reason, "message", message,
        "count", 1, "source", Map.of("component", "fairlead"));
  }

  private void setApplication(Object manifest, JsonNode row) throws ReflectiveOperationException {
    if (row.isMissingNode()) {
      return;
    }
    String application;
    try {
      application = cachedApplication.apply(row.path("type").asText(), row.path("id").asText());
    } catch (QueryScope.FailedReadException e) {
      return; // The manifest is from the cluster, so it stays readable without the database.
    }
    if (application != null) {
      Reflection.call(Reflection.call(manifest, "getMoniker"), "setApp", application);
    }
  }
}
