package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;

/**
 * Asks the bridge which rollouts Orca has stopped polling, and reports the status of their stages. The rollouts may run
 * on any replica. The bridge makes every decision, and gets no report of a stage that cannot be read.
 */
final class StageReporter implements Stages, SmartInitializingSingleton, DisposableBean {
  static final Duration LIST_INTERVAL = Duration.ofSeconds(1);
  private static final Duration BRIDGE_TIMEOUT = Duration.ofSeconds(5);
  /** The limit for a call that delays one of Orca's polls. */
  private static final Duration CHECK_TIMEOUT = Duration.ofMillis(500);
  /** How long "fairlead doctor" shows a failed read, unless a later read for the same rollout succeeds. */
  private static final Duration FAILURE_TTL = Duration.ofMinutes(5);
  /** The delays between two probes, and between two reads of one stage, as multiples of the interval. */
  private static final int PROBE_INTERVALS = 15, REREAD_INTERVALS = 2;
  private static final int MAX_CONCURRENT_CALLS = 8;
  private static final Logger log = LoggerFactory.getLogger(StageReporter.class);

  private final BridgeClient bridge;
  private final Callable<OrcaClient> createClient;
  private final Consumer<String> onResult;
  private final long intervalMs;
  private final ScheduledExecutorService threads = Executors.newScheduledThreadPool(MAX_CONCURRENT_CALLS, task -> {
    Thread thread = new Thread(task, "fairlead-stages");
    thread.setDaemon(true);
    return thread;
  });
  /** The keys of the calls that are queued, running or not due again. They bound the queue by the bridge's list. */
  private final Set<String> busy = ConcurrentHashMap.newKeySet();
  private volatile OrcaClient orca;
  private volatile String probeError = "";
  private String lastError = "", failedRollout, readError;
  private long readFailedAt;

  /** {@code onResult} receives why Orca cannot be queried, or an empty string if it can. */
  StageReporter(BridgeClient bridge, Callable<OrcaClient> createClient, Consumer<String> onResult, Duration interval) {
    this.bridge = bridge;
    this.createClient = createClient;
    this.onResult = onResult;
    this.intervalMs = interval.toMillis();
  }

  @Override
  public void afterSingletonsInstantiated() {
    threads.scheduleWithFixedDelay(this::listStages, 0, intervalMs, TimeUnit.MILLISECONDS);
  }

  @Override
  public void destroy() {
    threads.shutdownNow();
  }

  private void listStages() {
    JsonNode list = callBridge("ListOverdueStages", Map.of(), BRIDGE_TIMEOUT);
    if (list.path("hasGroups").asBoolean()) {
      submit("", PROBE_INTERVALS, this::probe);
    }
    for (JsonNode stage : list.path("stages")) {
      String rollout = stage.path("rolloutId").asText();
      submit(rollout, REREAD_INTERVALS, () -> report(stage));
    }
  }

  /** Returns an empty message after a failure. The next round retries. */
  private JsonNode callBridge(String method, Map<String, ?> message, Duration timeout) {
    try {
      return bridge.call(method, message, timeout);
    } catch (Throwable e) { // Also catch errors, which would cancel all later rounds.
      log.debug("Fairlead: {} failed: {}", method, e.toString());
      return BridgeClient.JSON.createObjectNode();
    }
  }

  private void submit(String key, int restIntervals, Runnable call) {
    if (busy.add(key)) {
      threads.execute(() -> {
        try {
          call.run();
        } finally {
          threads.schedule(() -> busy.remove(key), restIntervals * intervalMs, TimeUnit.MILLISECONDS);
        }
      });
    }
  }

  private void probe() {
    try {
      client().probe();
      recordProbe("");
    } catch (Exception | LinkageError e) {
      recordProbe(describe(e));
    }
  }

  @Override
  public void reportNow(JsonNode stage) {
    try {
      threads.execute(() -> report(stage));
    } catch (RejectedExecutionException e) {
      log.debug("Fairlead: not querying Orca during the shutdown");
    }
  }

  @Override
  public Status readCallerStatus() {
    // The header has the form "execution:stage:task".
    String[] ids = Objects.toString(RequestContext.executionId(), "").split(":");
    if (ids.length != 3 || !probeError.isEmpty()) {
      return Status.UNKNOWN;
    }
    Execution execution;
    try {
      execution = client().readExecutionQuickly(ids[0], RequestContext.headers().getOrDefault(RequestContext.USER, ""));
    } catch (Exception | LinkageError e) { // The probe and the reports publish the reason.
      return Status.UNKNOWN;
    }
    if (!execution.isRunning()) {
      return Status.STOPPED;
    }
    JsonNode check = callBridge("CheckStage", Map.of("timeline", execution.toTimeline(ids[1])), CHECK_TIMEOUT);
    return check.path("waiting").asBoolean() ? Status.WAITING : Status.UNKNOWN;
  }

  /** Reports whether Orca confirms that the stage of this thread's task has ended, by a cancellation or a timeout. */
  boolean hasCallerEnded() {
    String[] ids = Objects.toString(RequestContext.executionId(), "").split(":");
    if (ids.length != 3) {
      return false;
    }
    try {
      String user = RequestContext.headers().getOrDefault(RequestContext.USER, "");
      return client().readExecution(ids[0], user).hasEnded(ids[1]);
    } catch (Exception | LinkageError e) {
      log.warn("Fairlead: cannot check whether the stage of a task that waits for an agent has ended: {}", describe(e));
      return false;
    }
  }

  private void report(JsonNode stage) {
    String rollout = stage.path("rolloutId").asText();
    try {
      callBridge("ReportStage", client().readStage(stage), BRIDGE_TIMEOUT);
      recordRead(rollout, "");
    } catch (Exception | LinkageError e) {
      recordRead(rollout, describe(e));
    }
  }

  private static String describe(Throwable e) {
    return e instanceof IOException ? e.getMessage() : e.toString();
  }

  /** Takes no lock, because creating a client can read a key store. Concurrent first calls create one client each. */
  private OrcaClient client() throws Exception {
    if (orca == null) {
      orca = createClient.call();
    }
    return orca;
  }

  private synchronized void recordProbe(String error) {
    probeError = error;
    publishResult();
  }

  private synchronized void recordRead(String rollout, String error) {
    if (!error.isEmpty()) {
      failedRollout = rollout;
      readError = error;
      readFailedAt = System.nanoTime();
    } else if (rollout.equals(failedRollout)) {
      failedRollout = null;
    }
    publishResult();
  }

  private void publishResult() {
    boolean hasFailedRead = failedRollout != null && System.nanoTime() - readFailedAt < FAILURE_TTL.toNanos();
    String error = probeError.isEmpty() && hasFailedRead ? "rollout " + failedRollout + ": " + readError : probeError;
    if (lastError.isEmpty() && !error.isEmpty()) {
      log.warn("Fairlead: cannot query Orca, so the rollouts of canceled pipelines only pause: {}", error);
    }
    lastError = error;
    onResult.accept(error);
  }
}
