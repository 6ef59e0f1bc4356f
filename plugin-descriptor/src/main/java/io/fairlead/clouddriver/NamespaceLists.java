package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.StringJoiner;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves a burst of namespace lists with one call to the bridge. Clouddriver lists the namespaces of every account in
 * turn when it starts, and for each periodic request of Gate or Fiat for the accounts.
 */
final class NamespaceLists {
  private static final Logger log = LoggerFactory.getLogger(NamespaceLists.class);
  /** This many lists within RESULT_TTL are a burst. */
  static final int BURST_SIZE = 20;
  static final Duration RESULT_TTL = Duration.ofSeconds(2);
  private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

  private final BridgeClient bridge;
  private final LongSupplier clockNanos;
  private long periodStartNanos;
  private int listCount;
  /** The comma-separated namespaces that Clouddriver has not read yet, by account. */
  private Map<String, String> unread = new HashMap<>();

  NamespaceLists(BridgeClient bridge, LongSupplier clockNanos) {
    this.bridge = bridge;
    this.clockNanos = clockNanos;
    this.periodStartNanos = clockNanos.getAsLong();
  }

  /** Returns the output of "kubectl get namespace", or nothing if the caller must run that command. */
  Optional<String> find(String account) {
    if (countList() == BURST_SIZE) {
      startPeriod(loadAll(), BURST_SIZE); // Other threads do not wait for this call.
    }
    return take(account).map(NamespaceLists::render);
  }

  private synchronized int countList() {
    if (clockNanos.getAsLong() - periodStartNanos > RESULT_TTL.toNanos()) {
      startPeriod(new HashMap<>(), 0);
    }
    return ++listCount;
  }

  private synchronized void startPeriod(Map<String, String> lists, int count) {
    periodStartNanos = clockNanos.getAsLong();
    listCount = count;
    unread = lists;
  }

  private synchronized Optional<String> take(String account) {
    return Optional.ofNullable(unread.remove(account));
  }

  private Map<String, String> loadAll() {
    Map<String, String> lists = new HashMap<>();
    try {
      for (JsonNode account : bridge.call("ListNamespaces", Map.of(), CALL_TIMEOUT).path("accounts")) {
        StringJoiner names = new StringJoiner(",");
        account.path("namespaces").forEach(name -> names.add(name.asText()));
        lists.put(account.path("name").asText(), names.toString());
      }
    } catch (IOException e) {
      log.debug("Fairlead: cannot list the namespaces of all accounts; listing them for each account", e);
    }
    return lists;
  }

  private static String render(String names) {
    ObjectNode list = BridgeClient.JSON.createObjectNode().put("apiVersion", "v1");
    ArrayNode items = list.putArray("items");
    for (String name : names.split(",")) {
      items.addObject().put("apiVersion", "v1").put("kind", "Namespace").putObject("metadata").put("name", name);
    }
    return list.put("kind", "List").toString();
  }
}
