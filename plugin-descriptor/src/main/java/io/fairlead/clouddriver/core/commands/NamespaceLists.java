package io.fairlead.clouddriver.core.commands;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.fairlead.clouddriver.core.base.BoundedMap;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.StringJoiner;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves a burst of namespace lists with one call to the bridge. Clouddriver lists the namespaces of every account in
 * turn when it starts, and for each periodic request of Gate or Fiat for the accounts.
 *
 * <p>While the bridge does not respond, it serves the last known lists. Clouddriver would cache empty ones.
 */
final class NamespaceLists {
  private static final Logger log = LoggerFactory.getLogger(NamespaceLists.class);
  /** This many lists within RESULT_TTL are a burst. */
  static final int BURST_SIZE = 20;
  static final Duration RESULT_TTL = Duration.ofSeconds(2);
  private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
  private static final int MAX_ACCOUNTS = 20_000;

  private final BridgeClient bridge;
  private final LongSupplier clockNanos;
  private long periodStartNanos;
  private int listCount;
  /** The comma-separated namespaces that Clouddriver has not read yet, by account. */
  private Map<String, String> unread = new HashMap<>();
  /** The namespaces that Clouddriver read last, in the same form. */
  private final Map<String, String> lastKnown = Collections.synchronizedMap(new BoundedMap<>(MAX_ACCOUNTS));

  NamespaceLists(BridgeClient bridge, LongSupplier clockNanos) {
    this.bridge = bridge;
    this.clockNanos = clockNanos;
    this.periodStartNanos = clockNanos.getAsLong();
  }

  /** Returns the result of "kubectl get namespace". It runs that command unless a burst has loaded the result. */
  CommandResult list(String account, Supplier<CommandResult> command) {
    String names = findInBurst(account);
    if (names == null) {
      CommandResult result = command.get();
      names = result.noResponse ? lastKnown.get(account) : null;
      if (names == null) {
        lastKnown.compute(account, (key, previous) -> result.success ? parse(result.output) : null);
        return result;
      }
    }
    lastKnown.put(account, names);
    return new CommandResult(render(names), "", true);
  }

  private String findInBurst(String account) {
    if (countList() == BURST_SIZE) {
      startPeriod(loadAll(), BURST_SIZE); // Other threads do not wait for this call.
    }
    return take(account);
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

  private synchronized String take(String account) {
    return unread.remove(account);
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

  /** Returns the names in a command's output, or null if it has none. */
  private static String parse(String output) {
    try {
      String names = String.join(",", BridgeClient.JSON.readTree(output).path("items").findValuesAsText("name"));
      return names.isEmpty() ? null : names;
    } catch (IOException e) {
      return null; // Clouddriver reports the invalid output.
    }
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
