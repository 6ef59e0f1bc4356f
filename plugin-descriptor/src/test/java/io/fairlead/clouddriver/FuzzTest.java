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
 * Everything that the plugin reads, from random and mutated inputs: it may be refused, in the ways that its callers expect, and no other.
 *
 * <p>Each test runs a fixed number of inputs from the seed in {@code FAIRLEAD_TEST_SEED} (default 1).
 * {@code -Dfuzz.seconds=300} continues each test with more inputs for that long.
 */
class FuzzTest {
  private static final long SEED = seed();
  private static final Duration EACH = Duration.ofSeconds(Long.getLong("fuzz.seconds", 0));
  /** The number of inputs for tests that run in memory, that use sockets or files, or load keys. */
  private static final int FAST_INPUTS = 2000, SLOW_INPUTS = 200, CERTIFICATE_INPUTS = 50;
  /** What parsers stumble over. */
  private static final List<String> TOKENS = List.of("{", "}", "[", "]", "\"", ":", ",", "null", "true", "-1", "1e999", "99999999999999999999", "\\", "\\E", "\\Q", "*", "(", "\u0000", "\n", "\r",
      "ä", "\ud800", "\"accounts\"", "\"name\"", "\"definition\"", "\"exit\"", "\"stdout\"", "\"stderr\"", "\"error\"", "\"capture\"", "-----", "BEGIN ", "=", " ", "/", "%", "://");

  @TempDir Path dir;

  interface Input {
    void tryOut(Random random, int n) throws Throwable;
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
    long end = System.nanoTime() + EACH.toNanos();
    int n = 0;
    for (; n < count || System.nanoTime() - end < 0; n++) {
      try {
        input.tryOut(new Random(SEED + n), n);
      } catch (Throwable e) {
        throw new AssertionError(
            "input " + n + " of seed " + SEED + "; repeat it with FAIRLEAD_TEST_SEED=" + (SEED + n), e);
      }
    }
    System.out.println(n + " inputs from seed " + SEED);
  }

  static String mutated(Random random, String... corpus) {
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

  private static final String[] FRAMES = {"{}", "{\"stdout\":\"e30=\"}", "{\"stderr\":\"YQ==\"}", "{\"exit\":{}}", "{\"exit\":{\"code\":1,\"killed\":true}}",
    "{\"error\":{\"code\":\"unavailable\",\"message\":\"m\"}}", "{\"stdout\":5}", "{\"stderr\":{}}", "[]", "5", "null", ""};

  /** An answer of a bridge, or what is left of one. */
  private static byte[] answer(Random random) throws IOException {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    for (int frames = random.nextInt(5); frames >= 0; frames--) {
      byte[] content = bytes(mutated(random, FRAMES));
      int length = random.nextInt(30) == 0 ? random.nextInt() : content.length;
      out.write(ByteBuffer.allocate(5 + content.length).put((byte) (random.nextInt(3) == 0 ? random.nextInt() : 0)).putInt(length).put(content).array());
    }
    byte[] all = out.toByteArray();
    return random.nextInt(4) == 0 ? Arrays.copyOf(all, random.nextInt(all.length)) : all;
  }

  private static Bridge.Stream stream(byte[] answer) {
    Body body = new Body(Duration.ofSeconds(5), () -> {});
    body.onSubscribe(new Flow.Subscription() {
      @Override
      public void request(long n) {}

      @Override
      public void cancel() {}
    });
    body.onNext(List.of(ByteBuffer.wrap(answer)));
    body.onComplete();
    return new Bridge.Stream(body);
  }

  @Test
  void anAnswerIsReadOrRefused() {
    fuzz(FAST_INPUTS, (random, n) -> {
      try (Bridge.Stream stream = stream(answer(random))) {
        for (JsonNode message = stream.next(); message != null; message = stream.next()) {
          message.path("exit");
        }
      } catch (IOException refused) {
        assertNotNull(refused.getMessage());
      }
    });
  }

  @Test
  void aCommandHasAResultWhateverTheBridgeAnswersAndWhateverTheCommandIs() throws Exception {
    try (FakeBridge bridge = new FakeBridge(dir)) {
      AgentJobExecutor executor = new AgentJobExecutor(null, new Bridge(bridge.settings()), Duration.ofSeconds(20), Bridge.SILENCE);
      fuzz(SLOW_INPUTS, (random, n) -> {
        byte[] answer = answer(random);
        bridge.execute = (request, out) -> out.write(answer);
        List<String> command = new ArrayList<>(List.of("agent://" + mutated(random, "prod", "")));
        for (int words = random.nextInt(6); words > 0; words--) {
          command.add(random.nextInt(20) == 0 ? null : mutated(random, "get", "delete", "-o", "--namespace", "rollout", "history", "namespace", ""));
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

  private static final String[] LISTS = {FakeBridge.list(true, "a", "b"), FakeBridge.list(false, "c"), FakeBridge.list(true), "{\"unchanged\":true}",
    FakeBridge.captures("{\"stored\":[\"team-*\",\"x\"],\"configured\":[\"*\"],\"except\":[\"team-a*b\"],\"names\":[\"team-c\"]}", "a")};

  @Test
  void aListOfAccountsIsTakenWhateverItHolds() throws Exception {
    try (FakeBridge bridge = new FakeBridge(dir)) {
      Accounts accounts = new Accounts(new Bridge(bridge.settings()), bridge.settings());
      AccountSource source = new AccountSource(accounts, AccountSourceTest.Managed.class, List::of);
      accounts.awaitComplete();
      fuzz(FAST_INPUTS, (random, n) -> {
        JsonNode list;
        try {
          list = Bridge.JSON.readTree(mutated(random, LISTS));
        } catch (IOException refused) {
          return;
        }
        accounts.take(list);
        look(accounts, source);
      });
      accounts.take(Bridge.JSON.readTree(FakeBridge.list(true, "good")));
      assertTrue(accounts.has("good") && accounts.known().size() == 1);
      accounts.destroy();
    }
  }

  private static void look(Accounts accounts, AccountSource source) {
    source.getCredentialsDefinitions().forEach(a -> assertNotNull(a));
    accounts.capture().stored("team-a".repeat(20));
    accounts.capture().configured("team-b");
    assertFalse(accounts.has(""), "an account without a name");
  }

  @Test
  void clouddriverStartsWhateverTheFileOfAccountsHolds() throws Exception {
    Settings settings = new Settings("http://127.0.0.1:1", dir.resolve("none"), new Path[3], dir, Duration.ofMillis(1), Duration.ofSeconds(1));
    String file = "{\"accounts\":[{\"name\":\"a\",\"definition\":{\"name\":\"a\",\"kubectlExecutable\":\"agent://a\"}}],\"capture\":{\"stored\":[\"x*\"]},\"expected\":[\"e\"]}";
    fuzz(SLOW_INPUTS, (random, n) -> {
      Files.write(dir.resolve("accounts.json"), bytes(mutated(random, file, "")));
      Accounts accounts = new Accounts(new Bridge(settings), settings);
      try {
        look(accounts, new AccountSource(accounts, AccountSourceTest.Managed.class, List::of));
      } finally {
        accounts.destroy();
      }
    });
  }

  @Test
  void settingsAreReadOrRefusedByName() {
    fuzz(SLOW_INPUTS, (random, n) -> {
      Map<String, Object> values = new HashMap<>();
      for (String key : List.of("bridge", "secretFile", "certificateFile", "keyFile", "caFile", "stateDir", "startTimeoutSeconds", "unheard")) {
        if (random.nextInt(3) == 0) {
          values.put(Settings.PREFIX + key, mutated(random, "http://127.0.0.1:9092", "https://bridge:9092/", "/var/run/secret", "60", "9223372036854775807", ""));
        }
      }
      values.put("jobs.local.timeout-minutes", mutated(random, "10", "9223372036854775807"));
      StandardEnvironment env = new StandardEnvironment();
      env.getPropertySources().addFirst(new MapPropertySource("fuzz", values));
      List<String> obstacles = Settings.obstacles(env);
      if (obstacles.isEmpty()) {
        Settings settings = Settings.read(env);
        new Bridge(settings);
        assertTrue(settings.startTimeout.toNanos() > 0 && settings.commandTimeout.plusMinutes(1).toNanos() > 0);
      }
      obstacles.forEach(o -> assertTrue(o.startsWith(Settings.PREFIX), o));
    });
  }

  @Test
  void certificatesAreReadOrRefusedBySetting() throws Exception {
    List<CertificatesTest.Pair> pairs = List.of(new CertificatesTest.Pair(dir, "rsa", "RSA", "2048", "127.0.0.1"), new CertificatesTest.Pair(dir, "ec", "EC", "256", "127.0.0.1"));
    List<byte[][]> files = new ArrayList<>();
    for (CertificatesTest.Pair p : pairs) {
      files.add(new byte[][] {p.crt(), p.pkcs8(), p.crt()});
      files.add(new byte[][] {p.crt(), p.bare(), p.crt()});
    }
    fuzz(CERTIFICATE_INPUTS, (random, n) -> {
      byte[][] some = files.get(random.nextInt(files.size())).clone();
      int changed = random.nextInt(3);
      some[changed] = bytes(mutated(random, new String(some[changed], StandardCharsets.UTF_8)));
      try {
        Certificates.context(some[0], some[1], some[2]);
      } catch (GeneralSecurityException refused) {
        assertTrue(refused.getMessage().matches("(?s)(certificate|key|ca)File: .*"), "it names no setting: " + refused);
      }
    });
  }
}
