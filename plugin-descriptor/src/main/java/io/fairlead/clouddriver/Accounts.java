package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.DisposableBean;

/**
 * The accounts as the bridge last told them. A thread follows the bridge's stream; what it says is kept on disk, so that a
 * Clouddriver that starts without its bridge keeps its accounts. Only a complete list takes an account out: silence never does.
 */
final class Accounts implements DisposableBean, Runnable {
  private static final Logger log = LoggerFactory.getLogger(Accounts.class);
  /** With a list from disk, waiting at the start only buys a newer one. */
  private static final Duration REFRESH = Duration.ofSeconds(15);

  private final Bridge bridge;
  private final Settings settings;
  private final Supplier<Map<String, String>> statusHeaders;
  private final Path file;
  private final Thread thread = new Thread(this, "fairlead-accounts");
  private volatile boolean stopped;
  private volatile Bridge.Stream stream;

  private final Object lock = new Object();
  // below: guarded by lock
  private Map<String, JsonNode> known = new TreeMap<>(); // as in the protocol, by name; never changed in place
  private long version; // rises with each change of known
  private Capture capture = Capture.NOTHING;
  private final Set<String> expected = new TreeSet<>(); // stored accounts that the bridge is to take
  private boolean awaited; // the start has waited for the first list
  private boolean complete; // known was a complete list once in this process's life
  private boolean connected;
  private String problem = "no response from the bridge yet";
  private JsonNode status;

  /** The view of the load that this thread makes: one cell, empty until the load has looked. */
  private final ThreadLocal<View[]> loading = new ThreadLocal<>();

  Accounts(Bridge bridge, Settings settings) {
    this(bridge, settings, Map::of);
  }

  /** statusHeaders returns the headers to send with each status request. */
  Accounts(Bridge bridge, Settings settings, Supplier<Map<String, String>> statusHeaders) {
    this.statusHeaders = statusHeaders;
    this.bridge = bridge;
    this.settings = settings;
    this.file = settings.stateDir.resolve("accounts.json");
    restore();
    thread.setDaemon(true);
    thread.start();
  }

  Collection<JsonNode> known() {
    synchronized (lock) {
      return known.values();
    }
  }

  /** Makes a load, all of which sees what is known when it looks first. */
  void load(Runnable load) {
    loading.set(new View[1]);
    try {
      load.run();
    } finally {
      loading.remove();
    }
  }

  /** What is known now, or was when this thread's load looked first. */
  View view() {
    View[] kept = loading.get();
    if (kept != null && kept[0] != null) {
      return kept[0];
    }
    synchronized (lock) {
      View now = new View(known, capture, expected);
      if (kept != null) {
        kept[0] = now;
      }
      return now;
    }
  }

  /** Whether this is an account of the bridge's. */
  boolean has(String name) {
    synchronized (lock) {
      return known.containsKey(name);
    }
  }

  /** Whether the bridge rolls out whole operations for this account. */
  boolean isGroup(String name) {
    synchronized (lock) {
      return known.containsKey(name) && known.get(name).path("group").asBoolean();
    }
  }

  Capture capture() {
    synchronized (lock) {
      return capture;
    }
  }

  /** The stored accounts that the bridge is to take, though it may not know it yet. */
  Set<String> expected() {
    synchronized (lock) {
      return new TreeSet<>(expected);
    }
  }

  /** Adds one of them; false: it was. */
  boolean expect(String name) {
    synchronized (lock) {
      if (!expected.add(name)) {
        return false;
      }
    }
    store();
    return true;
  }

  /** Takes one out. If the bridge does not have it, Clouddriver's own loader has it from now on. */
  void expectNot(String name) {
    synchronized (lock) {
      if (!expected.remove(name)) {
        return;
      }
      if (!known.containsKey(name) && !capture.names(name)) {
        version++;
        lock.notifyAll();
      }
    }
    store();
  }

  /** What is wrong with the bridge; null when nothing is. */
  String problem() {
    synchronized (lock) {
      return problem;
    }
  }

  JsonNode status() {
    synchronized (lock) {
      return status;
    }
  }

  /** Returns how long {@link #awaitComplete} waits for the first complete list. */
  Duration startTimeout() {
    synchronized (lock) {
      return known.isEmpty() || settings.startTimeout.compareTo(REFRESH) < 0 ? settings.startTimeout : REFRESH;
    }
  }

  /** Waits at Clouddriver's start, once, for the first complete list. */
  void awaitComplete() {
    synchronized (lock) {
      if (awaited) {
        return;
      }
      Duration limit = startTimeout();
      long end = System.nanoTime() + limit.toNanos();
      if (!complete) {
        log.info("Fairlead: waiting up to {}s for accounts from the bridge at {}", limit.toSeconds(), bridge.address());
      }
      while (!complete && !stopped && waitUntil(end)) {
        // The condition does the waiting.
      }
      if (!complete) {
        log.error("Fairlead: did not receive a complete account list within {}s ({}); "
            + "starting with the {} last known accounts and loading the rest when the list arrives",
            limit.toSeconds(), problem, known.size());
      }
      awaited = true;
    }
  }

  /** Waits until the list is newer than version, or for d; returns the version of the list. */
  long awaitNewer(long than, Duration d) {
    synchronized (lock) {
      long end = System.nanoTime() + d.toNanos();
      while (version <= than && !stopped && waitUntil(end)) {
        // The condition does the waiting.
      }
      return version;
    }
  }

  /** Waits until the bridge asks for something else than that, or for d; returns what it asks for. */
  Capture awaitOther(Capture than, Duration d) {
    synchronized (lock) {
      long end = System.nanoTime() + d.toNanos();
      while (capture == than && !stopped && waitUntil(end)) {
        // The condition does the waiting.
      }
      return capture;
    }
  }

  private boolean waitUntil(long end) {
    long ms = TimeUnit.NANOSECONDS.toMillis(end - System.nanoTime());
    if (ms <= 0) {
      return false;
    }
    try {
      lock.wait(ms);
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  @Override
  public void run() {
    long backoff = 250;
    while (!stopped) {
      try (Bridge.Stream s = bridge.stream("WatchAccounts", Map.of("unchanged", true), Bridge.SILENCE)) {
        stream = s;
        for (JsonNode list = s.next(); list != null && !stopped; list = s.next()) {
          if (!list.path("unchanged").asBoolean()) {
            take(list);
          }
          backoff = 250;
          JsonNode now = bridge.call("GetStatus", statusHeaders.get(), Map.of(), Duration.ofSeconds(5));
          synchronized (lock) {
            status = now;
          }
        }
        lost("the bridge closed the account stream");
      } catch (Throwable e) { // an error too (memory may run out for a moment): nobody else would hear the bridge
        lost(e.getMessage() == null ? e.toString() : e.getMessage());
      }
      try {
        Thread.sleep(backoff / 2 + ThreadLocalRandom.current().nextLong(backoff));
      } catch (InterruptedException e) {
        return;
      }
      backoff = Math.min(backoff * 2, 2_000);
    }
  }

  private void lost(String why) {
    synchronized (lock) {
      if (!stopped && !why.equals(problem)) {
        log.warn("Fairlead: bridge at {} is unavailable: {}; keeping the {} known accounts", bridge.address(), why, known.size());
      }
      connected = false;
      problem = why;
      status = null;
    }
  }

  void take(JsonNode list) {
    boolean whole = list.path("complete").asBoolean();
    synchronized (lock) {
      Map<String, JsonNode> next = whole ? new TreeMap<>() : new TreeMap<>(known);
      add(list.path("accounts"), next);
      // A bridge that has just started does not know yet which stored accounts are agents': they are not kubectl's meanwhile.
      boolean captured = false;
      if (list.has("capture") && !capture.said.equals(list.path("capture"))) {
        Capture other = new Capture(list.path("capture"));
        captured = !other.loadsAs(capture);
        capture = other;
        lock.notifyAll();
      }
      if (!connected) {
        log.info("Fairlead: connected to the bridge at {}", bridge.address());
      }
      connected = true;
      problem = whole ? null : "the bridge has not loaded all accounts yet (it has just started, or its database is unavailable)";
      boolean first = whole && !complete;
      complete |= whole;
      if (!next.equals(known) || first || captured) {
        log.info("Fairlead: received {} accounts (revision {}, {}), previously {}", next.size(), list.path("revision").asText(), whole ? "complete" : "incomplete", known.size());
        known = next;
        version++;
        lock.notifyAll();
      }
    }
    store();
  }

  private static void add(JsonNode accounts, Map<String, JsonNode> to) {
    for (JsonNode a : accounts) {
      if (!a.path("name").asText().isEmpty()) {
        to.put(a.path("name").asText(), a);
      }
    }
  }

  private String stored = "";

  private synchronized void store() {
    if (stopped) {
      return; // the next process may have the file
    }
    ObjectNode content = Bridge.JSON.createObjectNode();
    synchronized (lock) {
      known.values().forEach(content.putArray("accounts")::add);
      content.set("capture", capture.said);
      expected.forEach(content.putArray("expected")::add);
    }
    String now = content.toString();
    if (now.equals(stored)) {
      return;
    }
    try {
      Files.createDirectories(settings.stateDir);
      Path temporary = Files.createTempFile(settings.stateDir, "accounts", ".tmp",
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
      // Not by Files: Clouddriver interrupts its threads, and that would end the writing in its middle.
      try (FileOutputStream out = new FileOutputStream(temporary.toFile())) {
        out.write(now.getBytes(StandardCharsets.UTF_8));
      }
      Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
      stored = now;
    } catch (IOException | UnsupportedOperationException e) {
      log.error("Fairlead: cannot save accounts to {}: {}. "
          + "They will be missing if Clouddriver starts while the bridge is unavailable. Set {}stateDir to a writable directory",
          file, e, Settings.PREFIX);
      stored = now; // said once for each list
    }
  }

  private void restore() {
    try {
      JsonNode content = Bridge.JSON.readTree(Files.readString(file));
      if (!content.path("accounts").isArray()) {
        throw new IOException("the file contains no account list");
      }
      add(content.get("accounts"), known);
      capture = new Capture(content.path("capture"));
      content.path("expected").forEach(name -> expected.add(name.asText()));
      log.info("Fairlead: loaded {} last known accounts from {}", known.size(), file);
    } catch (NoSuchFileException e) {
      log.info("Fairlead: no saved accounts ({} does not exist)", file);
    } catch (IOException | RuntimeException e) {
      log.error("Fairlead: cannot read the last known accounts from {}: {}", file, e.toString());
    }
  }

  @Override
  public void destroy() {
    synchronized (this) { // not while the list is written
      stopped = true;
    }
    Bridge.Stream s = stream;
    if (s != null) {
      s.close();
    }
    thread.interrupt();
    synchronized (lock) {
      lock.notifyAll();
    }
  }
}
