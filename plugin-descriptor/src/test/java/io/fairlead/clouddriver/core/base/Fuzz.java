package io.fairlead.clouddriver.core.base;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;

/**
 * Generates the random and mutated inputs with which the fuzz tests cover everything that the plugin parses. An input
 * may be rejected only in the ways that callers expect.
 *
 * <p>Each test runs a fixed number of inputs from the seed in {@code FAIRLEAD_TEST_SEED} (default 1). {@code
 * -Dfuzz.seconds=300} continues each test with more inputs for that long.
 */
public final class Fuzz {
  private static final long SEED = seed();
  private static final Duration FUZZ_TIMEOUT = Duration.ofSeconds(Long.getLong("fuzz.seconds", 0));
  /** The number of inputs for tests that run in memory, that use sockets or files, or load keys. */
  public static final int FAST_INPUTS = 2000, SLOW_INPUTS = 200, CERTIFICATE_INPUTS = 50;
  /** Tokens that commonly break parsers. */
  private static final List<String> TOKENS = List.of("{", "}", "[", "]", "\"", ":", ",", "null", "true", "-1", "1e999",
      "99999999999999999999", "\\", "\\E", "\\Q", "*", "(", "\u0000", "\n", "\r",
      "ä", "\ud800", "\"accounts\"", "\"name\"", "\"definition\"", "\"exit\"", "\"stdout\"", "\"stderr\"", "\"error\"",
      "\"capture\"", "-----", "BEGIN ", "=", " ", "/", "%", "://");

  private Fuzz() {}

  public interface Input {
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
  public static void fuzz(int count, Input input) {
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

  public static String mutate(Random random, String... corpus) {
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

  public static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  private static final String[] FRAMES = {"{}", "{\"stdout\":\"e30=\"}", "{\"stderr\":\"YQ==\"}", "{\"exit\":{}}",
      "{\"exit\":{\"code\":1,\"killed\":true}}",
    "{\"error\":{\"code\":\"unavailable\",\"message\":\"m\"}}", "{\"stdout\":5}", "{\"stderr\":{}}", "[]", "5",
    "null", ""};

  /** Returns a mutated, and sometimes truncated, bridge response. */
  public static byte[] randomResponse(Random random) throws IOException {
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
}
