package io.fairlead.clouddriver.optional.fiat;

import io.fairlead.clouddriver.core.client.BridgeClient;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;

/** Probes Fiat, and runs the role syncs of bridges that cannot reach Fiat. The bridges decide when to sync. */
public final class FiatMonitor implements SmartInitializingSingleton, DisposableBean {
  public static final Duration INTERVAL = Duration.ofSeconds(2);
  /** The delay between two probes, and how long they must fail to be reported, as multiples of the interval. */
  private static final int PROBE_INTERVALS = 2, FAILURE_INTERVALS = 10;
  private static final Duration BRIDGE_TIMEOUT = Duration.ofSeconds(5);
  private static final Logger log = LoggerFactory.getLogger(FiatMonitor.class);

  private interface FiatCall {
    void run(FiatClient fiat) throws IOException;
  }

  private final BridgeClient bridge;
  private final BooleanSupplier isEnabled;
  private final Callable<FiatClient> createClient;
  private final Duration interval;
  /** One thread each for the probe, the bridge and a sync. */
  private final ScheduledExecutorService threads = Executors.newScheduledThreadPool(3, task -> {
    Thread thread = new Thread(task, "fairlead-fiat");
    thread.setDaemon(true);
    return thread;
  });
  private volatile FiatClient client;
  private volatile Map<String, String> report = Map.of();
  private volatile boolean isReachable;
  /** When the first of the consecutive failed probes started, in nanoseconds, or null. */
  private Long failingSince;
  /** The leased sync, whose result is its error. It is null once a bridge has that result. */
  private Future<String> sync;
  private String syncId;

  public FiatMonitor(BridgeClient bridge, BooleanSupplier isEnabled, Callable<FiatClient> createClient,
      Duration interval) {
    this.bridge = bridge;
    this.isEnabled = isEnabled;
    this.createClient = createClient;
    this.interval = interval;
  }

  @Override
  public void afterSingletonsInstantiated() {
    threads.scheduleWithFixedDelay(() -> probe(System.nanoTime()), 0, PROBE_INTERVALS * interval.toMillis(),
        TimeUnit.MILLISECONDS);
    threads.scheduleWithFixedDelay(this::exchangeSync, 0, interval.toMillis(), TimeUnit.MILLISECONDS);
  }

  @Override
  public void destroy() {
    threads.shutdownNow();
  }

  /** Returns fields of the protocol's {@code SelfCheck}. */
  public Map<String, String> toMessage() {
    return report;
  }

  /** Runs one probe. The time is in nanoseconds. */
  void probe(long now) {
    boolean usesFiat = isEnabled.getAsBoolean();
    String error = usesFiat ? callFiat(FiatClient::probe) : "";
    isReachable = usesFiat && error.isEmpty();
    if (error.isEmpty()) {
      failingSince = null;
      report = usesFiat ? Map.of("fiatError", "") : Map.of();
    } else if (failingSince == null) {
      failingSince = now;
    } else if (now - failingSince >= FAILURE_INTERVALS * interval.toNanos()) {
      report = Map.of("fiatError", error);
    }
  }

  /** Reports the leased sync or leases the next one. A Clouddriver that cannot reach Fiat leaves syncs to others. */
  private void exchangeSync() {
    try {
      if (sync != null) {
        boolean isDone = sync.isDone();
        bridge.call("ReportRoleSync", Map.of("id", syncId, "finished", isDone, "error", isDone ? sync.get() : ""),
            BRIDGE_TIMEOUT);
        sync = isDone ? null : sync;
      }
      if (sync == null && isReachable) {
        syncId = bridge.call("ClaimRoleSync", Map.of(), BRIDGE_TIMEOUT).path("id").asText();
        sync = syncId.isEmpty() ? null : threads.submit(() -> callFiat(FiatClient::syncRoles));
      }
    } catch (Throwable e) { // An error would cancel all later rounds.
      log.debug("Fairlead: failed to exchange role syncs with the bridge: {}", e.toString());
    }
  }

  /** Returns why a call failed, or an empty string. */
  private String callFiat(FiatCall call) {
    try {
      if (client == null) {
        client = createClient.call();
      }
      call.run(client);
      return "";
    } catch (Throwable e) {
      return e instanceof IOException ? e.getMessage() : e.toString();
    }
  }
}
