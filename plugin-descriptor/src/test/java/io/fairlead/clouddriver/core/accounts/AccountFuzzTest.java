package io.fairlead.clouddriver.core.accounts;

import static io.fairlead.clouddriver.core.base.Fuzz.FAST_INPUTS;
import static io.fairlead.clouddriver.core.base.Fuzz.SLOW_INPUTS;
import static io.fairlead.clouddriver.core.base.Fuzz.bytes;
import static io.fairlead.clouddriver.core.base.Fuzz.fuzz;
import static io.fairlead.clouddriver.core.base.Fuzz.mutate;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AccountFuzzTest {
  @TempDir Path dir;

  private static final String[] LISTS = {FakeBridge.list(true, "a", "b"), FakeBridge.list(false, "c"),
      FakeBridge.list(true), "{\"unchanged\":true}",
    FakeBridge.listWithCapture(
    "{\"stored\":[\"team-*\",\"x\"],\"configured\":[\"*\"],\"except\":[\"team-a*b\"],\"names\":[\"team-c\"]}", "a")};

  @Test
  void acceptsAnyAccountList() throws Exception {
    try (FakeBridge bridge = new FakeBridge(dir)) {
      AccountWatcher accounts = new AccountWatcher(new BridgeClient(bridge.settings()), bridge.settings());
      AccountSource source = new AccountSource(accounts, AccountSourceTest.FakeAccount.class, List::of);
      accounts.awaitInitialList();
      fuzz(FAST_INPUTS, (random, n) -> {
        JsonNode list;
        try {
          list = BridgeClient.JSON.readTree(mutate(random, LISTS));
        } catch (IOException rejected) {
          return;
        }
        accounts.applyAccountList(list);
        exerciseReads(accounts, source);
      });
      accounts.applyAccountList(BridgeClient.JSON.readTree(FakeBridge.list(true, "good")));
      assertTrue(accounts.contains("good") && accounts.listAccounts().size() == 1);
      accounts.destroy();
    }
  }

  private static void exerciseReads(AccountWatcher accounts, AccountSource source) {
    source.getCredentialsDefinitions().forEach(a -> assertNotNull(a));
    accounts.capture().matchesStored("team-a".repeat(20));
    accounts.capture().matchesConfigured("team-b");
    assertFalse(accounts.contains(""), "an account without a name");
  }

  @Test
  void startsWithAnyStateFile() throws Exception {
    Settings settings = new Settings("http://127.0.0.1:1", dir.resolve("none"), new Path[3], dir, Duration.ofMillis(1),
        Duration.ofSeconds(1));
    String file =
        "{\"accounts\":[{\"name\":\"a\",\"definition\":{\"name\":\"a\",\"kubectlExecutable\":\"agent://a\"}}],"
        + "\"capture\":{\"stored\":[\"x*\"]},\"expected\":[\"e\"]}";
    fuzz(SLOW_INPUTS, (random, n) -> {
      Files.write(dir.resolve("accounts.json"), bytes(mutate(random, file, "")));
      AccountWatcher accounts = new AccountWatcher(new BridgeClient(settings), settings);
      try {
        exerciseReads(accounts, new AccountSource(accounts, AccountSourceTest.FakeAccount.class, List::of));
      } finally {
        accounts.destroy();
      }
    });
  }
}
