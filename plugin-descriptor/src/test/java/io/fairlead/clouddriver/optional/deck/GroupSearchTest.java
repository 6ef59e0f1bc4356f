package io.fairlead.clouddriver.optional.deck;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.kubernetes.FakeSearchProvider;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.MDC;

class GroupSearchTest {
  static final String FIRST_PAGE = "other/db other/web a/web";

  @TempDir Path dir;
  FakeBridge bridge;
  /** The field of SearchController. */
  List<FakeSearchProvider> searchProviders = List.of(FakeSearchProvider.of("other/shop/db", "other/shop/web",
      "a/shop/web", "b/shop/web", "b/shop/cart", "b/shop-test/load"));

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    bridge.handle("GetDeckView", r -> "{\"accounts\":{\"groups\":[{\"name\":\"g\",\"members\":[\"a\",\"b\"]}]}}");
    UserAccess access = new UserAccess(account -> false);
    assertTrue(new GroupSearch(new DeckViews(new BridgeClient(bridge.settings()), access), access).install(this));
    MDC.put(RequestContext.ORIGIN, "deck");
  }

  @AfterEach
  void stop() {
    MDC.clear();
    bridge.close();
  }

  /** Searches on another thread, as Clouddriver's SearchExecutor does. */
  String search(String type) {
    FakeSearchProvider provider = searchProviders.get(0);
    return CompletableFuture.supplyAsync(() -> provider.search("shop", List.of(type), 1, 3, Map.of())).join()
        .getResults().stream().map(r -> r.get("account") + "/" + r.get("name")).collect(Collectors.joining(" "));
  }

  @Test
  void addsEachNameOfTheMembersFromAllPages() {
    assertEquals(FIRST_PAGE + " g/web g/cart", search("deployment"));
  }

  @Test
  void leavesOtherSearchesUnchanged() {
    assertEquals(FIRST_PAGE, search("serverGroupManagers"));
    MDC.clear();
    assertEquals(FIRST_PAGE, search("deployment"));
  }

  @Test
  void searchesWithoutTheBridge() {
    bridge.stop();
    assertEquals(FIRST_PAGE, search("deployment"));
  }
}
