package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.StatusRequest;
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
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.DisposableBean;

/**
 * Holds the latest account list from the bridge. A background thread watches the bridge's stream and saves the list to
 * disk, so that Clouddriver keeps its accounts if it starts without the bridge. Only a complete list removes an
 * account; a lost connection never does.
 */
public final class AccountWatcher implements DisposableBean, Runnable {
  private static final Logger log = LoggerFactory.getLogger(AccountWatcher.class);
  /** The startup wait is shorter with a saved list, because waiting only refreshes that list. */
  private static final Duration CACHED_START_TIMEOUT = Duration.ofSeconds(15);
  private static final Duration STATUS_TIMEOUT = Duration.ofSeconds(5);
  private static final String NO_RESPONSE_YET = "no response from the bridge yet";

  final BuiltInAccounts builtIn = new BuiltInAccounts();
  private final BridgeClient bridge;
  final Settings settings;
  private final boolean compact;
  private final Supplier<StatusRequest> statusRequest;
  private final Consumer<JsonNode> statusListener;
  private final Path stateFile;
  private final Thread thread = new Thread(this, "fairlead-accounts");
  private volatile boolean stopped;
  private volatile BridgeClient.Stream stream;

  private final Object lock = new Object();
  // The fields below are guarded by lock.
  private Map<String, JsonNode> accounts = new TreeMap<>(); // Protocol Accounts by name; copied on write.
  private ObjectNode kindSets = BridgeClient.JSON.createObjectNode(); // CustomKindSets by key; copied on write.
  private long version; // Increases whenever Clouddriver must reload its accounts.
  public Capture capture = Capture.EMPTY;
  private final Set<String> pending = new TreeSet<>(); // Stored accounts that await the bridge's takeover.
  private Set<String> moved; // See setMovedAccounts. Null until that call or the first complete list.
  private boolean startupWaitDone; // Startup has already waited for the first list.
  private boolean startupTimedOut;
  private boolean complete; // This process has received at least one complete list.
  private boolean connected;
  private String problem = NO_RESPONSE_YET;
  private JsonNode status;

  /** The snapshot for the load that runs on this thread: one slot, empty until the first call to snapshot(). */
  private final ThreadLocal<AccountSnapshot[]> loadSnapshot = new ThreadLocal<>();

  AccountWatcher(BridgeClient bridge, Settings settings) {
    this(bridge, settings, true, StatusRequest::new, response -> {});
  }

  /**
   * statusRequest returns each status request. statusListener gets each response, and must not block. compact
   * requests lists whose custom kinds need {@link AccountKinds}.
   */
  AccountWatcher(BridgeClient bridge, Settings settings, boolean compact, Supplier<StatusRequest> statusRequest,
      Consumer<JsonNode> statusListener) {
    this.statusListener = statusListener;
    this.statusRequest = statusRequest;
    this.compact = compact;
    this.bridge = bridge;
    this.settings = settings;
    this.stateFile = settings.stateDir.resolve("accounts.json");
    restoreState();
    thread.setDaemon(true);
    thread.start();
  }

  public Collection<JsonNode> listAccounts() {
    synchronized (lock) {
      return accounts.values();
    }
  }

  /** Runs an account load. Every call to {@link #snapshot} during the load returns the same snapshot. */
  void runLoad(Runnable load) {
    loadSnapshot.set(new AccountSnapshot[1]);
    try {
      load.run();
    } finally {
      loadSnapshot.remove();
    }
  }

  /** Returns the current state or, during a load on this thread, the state at the load's first call. */
  public AccountSnapshot snapshot() {
    AccountSnapshot[] slot = loadSnapshot.get();
    if (slot != null && slot[0] != null) {
      return slot[0];
    }
    synchronized (lock) {
      AccountSnapshot current = new AccountSnapshot(accounts, capture, pending, moved);
      if (slot != null) {
        slot[0] = current;
      }
      return current;
    }
  }

  /** Reports whether the bridge lists the account, and no built-in account blocks it. */
  public boolean contains(String name) {
    synchronized (lock) {
      return accounts.containsKey(name) && !builtIn.blocks(accounts.get(name));
    }
  }

  /** Returns the protocol's {@code Account} message if {@link #contains} is true, or else null. */
  public JsonNode find(String name) {
    synchronized (lock) {
      return contains(name) ? accounts.get(name) : null;
    }
  }

  /** Reports whether the account is a group for which the bridge rolls out whole operations. */
  public boolean isGroup(String name) {
    synchronized (lock) {
      return contains(name) && accounts.get(name).path("group").asBoolean();
    }
  }

  /** Returns whether each custom kind that is missing from an account's definition is namespaced, by kind. */
  JsonNode customKinds(String name) {
    synchronized (lock) {
      JsonNode account = accounts.getOrDefault(name, MissingNode.getInstance());
      return kindSets.path(account.path("customKindSet").asText()).path("namespaced");
    }
  }

  /** Makes Clouddriver reload its accounts if any of them is tentative. */
  void reloadTentativeAccounts() {
    synchronized (lock) {
      if (accounts.values().stream().anyMatch(BuiltInAccounts::isTentative)) {
        version++;
        lock.notifyAll();
      }
    }
  }

  /** Returns Clouddriver's own definition of a Kubernetes account, even if an agent replaces it, or null. */
  public CredentialsDefinition findBuiltInDefinition(String name) {
    return builtIn.findDefinition(name);
  }

  /** Returns an ID that differs between Clouddriver's pods, and stays the same when a container restarts. */
  String replicaId() {
    return UUID.nameUUIDFromBytes((System.getenv("HOSTNAME") + stateFile).getBytes(StandardCharsets.UTF_8)).toString();
  }

  /** Returns a readable form of {@link #replicaId}. */
  String replicaName() {
    return System.getenv().getOrDefault("HOSTNAME", "replica") + "/" + replicaId().substring(0, 6);
  }

  public Capture capture() {
    synchronized (lock) {
      return capture;
    }
  }

  /** Returns the stored accounts that the bridge should take over, even if it has not been notified yet. */
  public Set<String> pendingAccounts() {
    synchronized (lock) {
      return new TreeSet<>(pending);
    }
  }

  /** Marks an account as pending. Returns false if it already was. */
  public boolean addPending(String name) {
    synchronized (lock) {
      if (!pending.add(name)) {
        return false;
      }
    }
    saveState();
    return true;
  }

  /** Clears the pending mark. Unless the bridge has the account, Clouddriver's own loader then loads it. */
  public void removePending(String name) {
    synchronized (lock) {
      if (!pending.remove(name)) {
        return;
      }
      if (!contains(name) && !capture.isReserved(name)) {
        version++;
        lock.notifyAll();
      }
    }
    saveState();
  }

  /** Hides the built-in accounts with these names until the next complete list. It has no effect with such a list. */
  void setMovedAccounts(Set<String> names) {
    synchronized (lock) {
      if (problem == null || names.equals(moved)) {
        return;
      }
      List<String> unavailable = names.stream().filter(builtIn.kubernetesNames()::contains).sorted()
          .collect(Collectors.toList());
      if (!unavailable.isEmpty()) {
        log.warn("Fairlead: these accounts have moved to agents, and are unavailable until the bridge responds: {}",
            unavailable);
      }
      moved = names;
      version++;
      lock.notifyAll();
    }
  }

  /** Reports whether Clouddriver's first load ran without a complete list. */
  boolean hasStartedWithoutList() {
    synchronized (lock) {
      return startupTimedOut;
    }
  }

  /** Returns the current problem with the bridge, or null if the bridge is healthy. */
  public String problem() {
    synchronized (lock) {
      return problem;
    }
  }

  public JsonNode status() {
    synchronized (lock) {
      return status;
    }
  }

  /** Returns how long {@link #awaitInitialList} waits for the first complete list. */
  Duration startTimeout() {
    synchronized (lock) {
      return accounts.isEmpty() || settings.startTimeout.compareTo(CACHED_START_TIMEOUT) < 0 ? settings.startTimeout
          : CACHED_START_TIMEOUT;
    }
  }

  /** Waits for the first complete list. Only the first call, during Clouddriver's startup, waits. */
  void awaitInitialList() {
    synchronized (lock) {
      if (startupWaitDone) {
        return;
      }
      Duration timeout = startTimeout();
      long deadline = System.nanoTime() + timeout.toNanos();
      if (!complete) {
        log.info("Fairlead: waiting up to {}s for accounts from the bridge at {}", timeout.toSeconds(),
            bridge.address());
      }
      while (!complete && !stopped && waitUntil(deadline)) {
        // The loop condition waits.
      }
      if (!complete) {
        startupTimedOut = true;
        if (problem.equals(NO_RESPONSE_YET)) {
          bridge.setHung(true); // The startup wait can be shorter than the stream's timeout.
        }
        log.error("Fairlead: did not receive a complete account list within {}s ({}); "
            + "starting with the {} last known accounts and loading the rest when the list arrives",
            timeout.toSeconds(), problem, accounts.size());
      }
      startupWaitDone = true;
    }
  }

  /** Waits until the list version exceeds {@code previous} or the timeout expires. Returns the current version. */
  long awaitNewerVersion(long previous, Duration timeout) {
    synchronized (lock) {
      long deadline = System.nanoTime() + timeout.toNanos();
      while (version <= previous && !stopped && waitUntil(deadline)) {
        // The loop condition waits.
      }
      return version;
    }
  }

  /** Waits until the capture is no longer {@code previous} or the timeout expires. Returns the current capture. */
  public Capture awaitCaptureChange(Capture previous, Duration timeout) {
    synchronized (lock) {
      long deadline = System.nanoTime() + timeout.toNanos();
      while (capture == previous && !stopped && waitUntil(deadline)) {
        // The loop condition waits.
      }
      return capture;
    }
  }

  private boolean waitUntil(long deadline) {
    long ms = TimeUnit.NANOSECONDS.toMillis(deadline - System.nanoTime());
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
    long backoffMs = 250;
    String revision = "";
    while (!stopped) {
      try (BridgeClient.Stream s = bridge.stream(BridgeClient.WATCH_ACCOUNTS,
          Map.of("unchanged", true, "compact", compact, "revision", revision, "clouddriver", replicaName()),
          BridgeClient.IDLE_TIMEOUT)) {
        stream = s;
        for (JsonNode list = s.next(); list != null && !stopped; list = s.next()) {
          if (!list.path("unchanged").asBoolean()) {
            applyAccountList(list);
            revision = list.path("revision").asText();
          }
          backoffMs = 250;
          exchangeStatus();
        }
        markDisconnected("the bridge closed the account stream", false);
      } catch (Throwable e) {
        // Also catch errors, such as a temporary OutOfMemoryError: no other thread watches the bridge.
        markDisconnected(e.getMessage() == null ? e.toString() : e.getMessage(), BridgeClient.isTimeout(e));
      }
      try {
        Thread.sleep(backoffMs / 2 + ThreadLocalRandom.current().nextLong(backoffMs));
      } catch (InterruptedException e) {
        return;
      }
      backoffMs = Math.min(backoffMs * 2, 2_000);
    }
  }

  private void exchangeStatus() throws IOException {
    StatusRequest request = statusRequest.get();
    request.message.put("clouddriver", replicaName());
    JsonNode current;
    try {
      current = bridge.call("GetStatus", request.headers, request.message, STATUS_TIMEOUT);
    } catch (IOException e) {
      // The stream has just responded, so a slow status must not count as a hung bridge.
      throw new IOException(e.getMessage());
    }

    synchronized (lock) {
      status = current;
    }
    statusListener.accept(current);
  }

  private void markDisconnected(String reason, boolean isHung) {
    synchronized (lock) {
      bridge.setHung(isHung);
      if (!stopped && !reason.equals(problem)) {
        log.warn("Fairlead: bridge at {} is unavailable: {}; keeping the {} known accounts", bridge.address(), reason,
            accounts.size());
      }
      connected = false;
      problem = reason;
      status = null;
    }
  }

  void applyAccountList(JsonNode list) {
    boolean listComplete = list.path("complete").asBoolean();
    synchronized (lock) {
      Map<String, JsonNode> next =
          listComplete && !list.path("delta").asBoolean() ? new TreeMap<>() : new TreeMap<>(accounts);
      list.path("removedAccounts").forEach(name -> next.remove(name.asText()));
      indexByName(list.path("accounts"), next);
      updateKindSets(next.values(), list.path("customKindSets"));
      // A bridge that has just started sends no capture. Keep the previous one, so that stored agent accounts do not
      // fall back to kubectl in the meantime.
      boolean captureChanged = false;
      if (list.has("capture") && !capture.json.equals(list.path("capture"))) {
        Capture newCapture = new Capture(list.path("capture"));
        captureChanged = !newCapture.selectsSameAccounts(capture);
        capture = newCapture;
        lock.notifyAll();
      }
      if (!connected) {
        log.info("Fairlead: connected to the bridge at {}", bridge.address());
      }
      bridge.setHung(false);
      connected = true;
      problem = listComplete ? null
          : "the bridge has not loaded all accounts yet (it has just started, or its database is unavailable)";
      boolean firstComplete = listComplete && !complete;
      complete |= listComplete;
      boolean movedChanged = listComplete && !Set.of().equals(moved);
      if (movedChanged) {
        moved = Set.of(); // The list decides now.
      }
      if (!next.equals(accounts) || firstComplete || captureChanged || movedChanged) {
        log.info("Fairlead: received {} accounts (revision {}, {}), previously {}", next.size(),
            list.path("revision").asText(), listComplete ? "complete" : "incomplete", accounts.size());
        accounts = next;
        version++;
        lock.notifyAll();
      }
    }
    saveState();
  }

  /** Keeps exactly the known and added sets to which the accounts refer. */
  private void updateKindSets(Collection<JsonNode> current, JsonNode added) {
    ObjectNode next = BridgeClient.JSON.createObjectNode();
    for (JsonNode account : current) {
      String key = account.path("customKindSet").asText();
      JsonNode kinds = added.has(key) ? added.get(key) : kindSets.get(key);
      if (kinds != null) {
        next.set(key, kinds);
      }
    }
    kindSets = next;
  }

  private static void indexByName(JsonNode accounts, Map<String, JsonNode> byName) {
    for (JsonNode a : accounts) {
      if (!a.path("name").asText().isEmpty()) {
        byName.put(a.path("name").asText(), a);
      }
    }
  }

  private String savedState = "";

  private synchronized void saveState() {
    if (stopped) {
      return; // The next process may already own the file.
    }
    ObjectNode content = BridgeClient.JSON.createObjectNode();
    synchronized (lock) {
      accounts.values().forEach(content.putArray("accounts")::add);
      content.set("customKindSets", kindSets);
      content.set("capture", capture.json);
      pending.forEach(content.putArray("expected")::add);
    }
    String current = content.toString();
    if (current.equals(savedState)) {
      return;
    }
    try {
      Files.createDirectories(settings.stateDir);
      Path temporary = Files.createTempFile(settings.stateDir, "accounts", ".tmp",
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
      // Avoid Files.write: Clouddriver interrupts its threads, which would abort the write halfway.
      try (FileOutputStream out = new FileOutputStream(temporary.toFile())) {
        out.write(current.getBytes(StandardCharsets.UTF_8));
      }
      Files.move(temporary, stateFile, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
      savedState = current;
    } catch (IOException | UnsupportedOperationException e) {
      log.error("Fairlead: cannot save accounts to {}: {}. "
          + "They will be missing if Clouddriver starts while the bridge is unavailable. Set {}stateDir to a writable directory",
          stateFile, e, Settings.PREFIX);
      savedState = current; // Log the error only once for each list.
    }
  }

  private void restoreState() {
    try {
      JsonNode content = BridgeClient.JSON.readTree(Files.readString(stateFile));
      if (!content.path("accounts").isArray()) {
        throw new IOException("the file contains no account list");
      }
      indexByName(content.get("accounts"), accounts);
      updateKindSets(accounts.values(), content.path("customKindSets"));
      capture = new Capture(content.path("capture"));
      content.path("expected").forEach(name -> pending.add(name.asText()));
      log.info("Fairlead: loaded {} last known accounts from {}", accounts.size(), stateFile);
    } catch (NoSuchFileException e) {
      log.info("Fairlead: no saved accounts ({} does not exist)", stateFile);
    } catch (IOException | RuntimeException e) {
      log.error("Fairlead: cannot read the last known accounts from {}: {}", stateFile, e.toString());
    }
  }

  @Override
  public void destroy() {
    synchronized (this) { // Wait for a write of the state file to finish.
      stopped = true;
    }
    BridgeClient.Stream s = stream;
    if (s != null) {
      s.close();
    }
    thread.interrupt();
    synchronized (lock) {
      lock.notifyAll();
    }
  }
}
