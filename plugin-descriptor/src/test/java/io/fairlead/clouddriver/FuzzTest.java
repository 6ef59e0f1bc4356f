package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutionException;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Flow;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

/**
 * Tests everything that the plugin parses with random and mutated inputs. An input may be rejected only in the ways
 * that callers expect.
 *
 * <p>Each test runs a fixed number of inputs from the seed in {@code FAIRLEAD_TEST_SEED} (default 1). {@code
 * -Dfuzz.seconds=300} continues each test with more inputs for that long.
 */
class FuzzTest {
  private static final long SEED = seed();
  private static final Duration FUZZ_TIMEOUT = Duration.ofSeconds(Long.getLong("fuzz.seconds", 0));
  /** The number of inputs for tests that run in memory, that use sockets or files, or load keys. */
  private static final int FAST_INPUTS = 2000, SLOW_INPUTS = 200, CERTIFICATE_INPUTS = 50;
  /** Tokens that commonly break parsers. */
  private static final List<String> TOKENS = List.of("{", "}", "[", "]", "\"", ":", ",", "null", "true", "-1", "1e999",
      "99999999999999999999", "\\", "\\E", "\\Q", "*", "(", "\u0000", "\n", "\r",
      "ä", "\ud800", "\"accounts\"", "\"name\"", "\"definition\"", "\"exit\"", "\"stdout\"", "\"stderr\"", "\"error\"",
      "\"capture\"", "-----", "BEGIN ", "=", " ", "/", "%", "://");

  @TempDir Path dir;

  interface Input {
    void run(Random random, int n) throws Throwable;
  }

  private static long seed() {
    String value = System.getenv("FAIRLEAD_TEST_SEED");
    if (value == null || value.isEmpty()) {
      return 1;
    }
    try {
      return Long.parseLong(value);
    } catch (NumberFormatException e) {
      throw new IllegalArgumentException("invalid FAIRLEAD_TEST_SEED \"" + value + "\": set it to an integer", e);
    }
  }

  /** Runs count inputs, and more until fuzz.seconds have passed. Each input has its own seed. */
  private static void fuzz(int count, Input input) {
    long deadline = System.nanoTime() + FUZZ_TIMEOUT.toNanos();
    int n = 0;
    for (; n < count || System.nanoTime() - deadline < 0; n++) {
      try {
        input.run(new Random(SEED + n), n);
      } catch (Throwable e) {
        throw new AssertionError(
            "input " + n + " of seed " + SEED + "; repeat it with FAIRLEAD_TEST_SEED=" + (SEED + n), e);
      }
    }
    System.out.println(n + " inputs from seed " + SEED);
  }

  static String mutate(Random random, String... corpus) {
    StringBuilder text = new StringBuilder(corpus[random.nextInt(corpus.length)]);
    for (int changes = random.nextInt(6); changes > 0; changes--) {
      int from = random.nextInt(text.length() + 1);
      int to = Math.min(text.length(), from + random.nextInt(1 + random.nextInt(20)));
      switch (random.nextInt(5)) {
        case 0:
          text.delete(from, to);
          break;
        case 1:
          text.insert(from, text.substring(from, to));
          break;
        case 2:
          text.insert(from, TOKENS.get(random.nextInt(TOKENS.size())));
          break;
        case 3:
          text.replace(from, to, TOKENS.get(random.nextInt(TOKENS.size())));
          break;
        default:
          text.insert(from, (char) random.nextInt(random.nextBoolean() ? 128 : 65536));
      }
    }
    return random.nextInt(200) == 0 ? TOKENS.get(random.nextInt(4)).repeat(100_000) + text : text.toString();
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  private static final String[] FRAMES = {"{}", "{\"stdout\":\"e30=\"}", "{\"stderr\":\"YQ==\"}", "{\"exit\":{}}",
      "{\"exit\":{\"code\":1,\"killed\":true}}",
    "{\"error\":{\"code\":\"unavailable\",\"message\":\"m\"}}", "{\"stdout\":5}", "{\"stderr\":{}}", "[]", "5",
    "null", ""};

  /** Returns a mutated, and sometimes truncated, bridge response. */
  private static byte[] randomResponse(Random random) throws IOException {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    for (int frames = random.nextInt(5); frames >= 0; frames--) {
      byte[] content = bytes(mutate(random, FRAMES));
      int length = random.nextInt(30) == 0 ? random.nextInt() : content.length;
      out.write(ByteBuffer.allocate(5 + content.length).put((byte) (random.nextInt(3) == 0 ? random.nextInt() : 0))
          .putInt(length).put(content).array());
    }
    byte[] all = out.toByteArray();
    return random.nextInt(4) == 0 ? Arrays.copyOf(all, random.nextInt(all.length)) : all;
  }

  private static BridgeClient.Stream stream(byte[] response) {
    ResponseBody body = new ResponseBody(Duration.ofSeconds(5), () -> {});
    body.onSubscribe(new Flow.Subscription() {
      @Override
      public void request(long n) {}

      @Override
      public void cancel() {}
    });
    body.onNext(List.of(ByteBuffer.wrap(response)));
    body.onComplete();
    return new BridgeClient.Stream(body);
  }

  @Test
  void parsesOrRejectsAnyResponse() {
    fuzz(FAST_INPUTS, (random, n) -> {
      try (BridgeClient.Stream stream = stream(randomResponse(random))) {
        for (JsonNode message = stream.next(); message != null; message = stream.next()) {
          message.path("exit");
        }
      } catch (IOException rejected) {
        assertNotNull(rejected.getMessage());
      }
    });
  }

  @Test
  void returnsResultForAnyCommandAndResponse() throws Exception {
    try (FakeBridge bridge = new FakeBridge(dir)) {
      AgentJobExecutor executor = new AgentJobExecutor(null, new BridgeClient(bridge.settings()),
          Duration.ofSeconds(20), BridgeClient.IDLE_TIMEOUT);
      fuzz(SLOW_INPUTS, (random, n) -> {
        byte[] response = randomResponse(random);
        bridge.execute = (request, out) -> out.write(response);
        List<String> command = new ArrayList<>(List.of("agent://" + mutate(random, "prod", "")));
        for (int words = random.nextInt(6); words > 0; words--) {
          command.add(random.nextInt(20) == 0 ? null
              : mutate(random, "get", "delete", "-o", "--namespace", "rollout", "history", "namespace", ""));
        }
        try {
          JobResult<String> result = executor.runJob(new JobRequest(command));
          assertNotNull(result.getResult());
          assertNotNull(result.getOutput());
          assertNotNull(result.getError());
        } catch (JobExecutionException e) {
          assertTrue(command.contains("delete"), command + " ends in an exception: " + e);
        }
        bridge.requests.clear();
        bridge.secrets.clear();
        bridge.callers.clear();
      });
    }
  }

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
        "{\"accounts\":[{\"name\":\"a\",\"definition\":{\"name\":\"a\",\"kubectlExecutable\":\"agent://a\"}}],\"capture\":{\"stored\":[\"x*\"]},\"expected\":[\"e\"]}";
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

  @Test
  void parsesSettingsOrReportsInvalidKey() {
    fuzz(SLOW_INPUTS, (random, n) -> {
      Map<String, Object> values = new HashMap<>();
      for (String key : List.of("bridge", "secretFile", "certificateFile", "keyFile", "caFile", "stateDir",
          "startTimeoutSeconds", "holds.enabled", "holds.timeout", "holds.max-concurrent", "unheard")) {
        if (random.nextInt(3) == 0) {
          values.put(Settings.PREFIX + key, mutate(random, "http://127.0.0.1:9092", "https://bridge:9092/",
              "/var/run/secret", "60", "5s", "9223372036854775807", ""));
        }
      }
      values.put("jobs.local.timeout-minutes", mutate(random, "10", "9223372036854775807"));
      StandardEnvironment env = new StandardEnvironment();
      env.getPropertySources().addFirst(new MapPropertySource("fuzz", values));
      List<String> problems = Settings.findProblems(env);
      if (problems.isEmpty()) {
        Settings settings = Settings.read(env, error -> {});
        new BridgeClient(settings);
        HoldSettings holds = HoldSettings.read(env, Clouddriver.orcaReadTimeout(env), error -> {});
        assertTrue(holds.timeout.toNanos() > 0 && holds.maxConcurrent > 0);
        assertTrue(settings.startTimeout.toNanos() > 0 && settings.commandTimeout.plusMinutes(1).toNanos() > 0);
      }
      problems.forEach(o -> assertTrue(o.startsWith(Settings.PREFIX), o));
    });
  }

  @Test
  void parsesCertificatesOrReportsInvalidSetting() throws Exception {
    List<CertificatesTest.TestCertificate> certificates = List.of(new CertificatesTest.TestCertificate(dir, "rsa",
        "RSA", "2048", "127.0.0.1"), new CertificatesTest.TestCertificate(dir, "ec", "EC", "256", "127.0.0.1"));
    List<byte[][]> files = new ArrayList<>();
    for (CertificatesTest.TestCertificate p : certificates) {
      files.add(new byte[][] {p.certificatePem(), p.pkcs8KeyPem(), p.certificatePem()});
      files.add(new byte[][] {p.certificatePem(), p.traditionalKeyPem(), p.certificatePem()});
    }
    fuzz(CERTIFICATE_INPUTS, (random, n) -> {
      byte[][] pem = files.get(random.nextInt(files.size())).clone();
      int changed = random.nextInt(3);
      pem[changed] = bytes(mutate(random, new String(pem[changed], StandardCharsets.UTF_8)));
      try {
        Certificates.createSslContext(pem[0], pem[1], pem[2]);
      } catch (GeneralSecurityException rejected) {
        assertTrue(rejected.getMessage().matches("(?s)(certificate|key|ca)File: .*"),
            "it names no setting: " + rejected);
      }
    });
  }
}
