package io.fairlead.clouddriver.core.commands;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NamespaceListsTest {
  static final CommandResult COMMAND_RESULT =
      new CommandResult("{\"items\":[{\"metadata\":{\"name\":\"direct\"}}]}", "", true);

  @TempDir Path dir;
  final AtomicLong clock = new AtomicLong();
  FakeBridge bridge;
  NamespaceLists lists;

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    lists = new NamespaceLists(new BridgeClient(bridge.settings()), clock::get);
  }

  @AfterEach
  void stop() {
    bridge.close();
  }

  @Test
  void servesBurstWithOneCallUntilItExpires() throws IOException {
    AtomicInteger calls = new AtomicInteger();
    bridge.handle("ListNamespaces", request -> {
      calls.incrementAndGet();
      return "{\"accounts\":[{\"name\":\"a\",\"namespaces\":[\"default\",\"shop\"]},"
          + "{\"name\":\"b\",\"namespaces\":[\"web\"]},{\"name\":\"c\",\"namespaces\":[\"old\"]}]}";
    });
    for (int i = 1; i < NamespaceLists.BURST_SIZE; i++) {
      assertEquals(List.of("direct"), namesOf("a"));
    }
    assertEquals(List.of("default", "shop"), namesOf("a"));
    assertEquals(List.of("web"), namesOf("b"));
    assertEquals(List.of("direct"), namesOf("unknown"));
    clock.addAndGet(NamespaceLists.RESULT_TTL.toNanos() + 1);
    assertEquals(List.of("direct"), namesOf("c"));
    assertEquals(1, calls.get());
  }

  @Test
  void leavesListsToTheCallerWithAnOlderBridge() throws IOException {
    for (int i = 0; i < 2 * NamespaceLists.BURST_SIZE; i++) {
      assertEquals(List.of("direct"), namesOf("a"));
    }
  }

  List<String> namesOf(String account) throws IOException {
    return BridgeClient.JSON.readTree(lists.list(account, () -> COMMAND_RESULT).output).path("items").findValuesAsText("name");
  }
}
