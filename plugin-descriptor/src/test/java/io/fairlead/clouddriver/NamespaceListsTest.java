package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NamespaceListsTest {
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
      assertEquals(Optional.empty(), lists.find("a"));
    }
    assertEquals(List.of("default", "shop"), namesOf("a"));
    assertEquals(List.of("web"), namesOf("b"));
    assertEquals(Optional.empty(), lists.find("unknown"));
    clock.addAndGet(NamespaceLists.RESULT_TTL.toNanos() + 1);
    assertEquals(Optional.empty(), lists.find("c"));
    assertEquals(1, calls.get());
  }

  @Test
  void leavesListsToTheCallerWithAnOlderBridge() {
    for (int i = 0; i < 2 * NamespaceLists.BURST_SIZE; i++) {
      assertEquals(Optional.empty(), lists.find("a"));
    }
  }

  List<String> namesOf(String account) throws IOException {
    return BridgeClient.JSON.readTree(lists.find(account).orElseThrow()).path("items").findValuesAsText("name");
  }
}
