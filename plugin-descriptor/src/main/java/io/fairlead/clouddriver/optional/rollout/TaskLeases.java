package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.optional.rollout.TaskLease.State;
import java.io.IOException;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.util.ReflectionUtils;

/** Renews the {@link TaskLease}s of this process, and takes over the tasks of stopped Clouddriver processes. */
final class TaskLeases implements SmartInitializingSingleton {
  private static final Duration SYNC_INTERVAL = Duration.ofSeconds(2), SYNC_TIMEOUT = Duration.ofSeconds(5);
  /** How long a process that could not write to a task, such as a read-only replica, leaves all tasks to others. */
  private static final Duration TAKEOVER_DELAY = Duration.ofSeconds(10);
  private static final Logger log = LoggerFactory.getLogger(TaskLeases.class);

  private final BridgeClient bridge;
  private final String holder = UUID.randomUUID().toString();
  private final Map<String, TaskLease> leases = new ConcurrentHashMap<>();
  private final ThreadLocal<TaskLease> starting = new ThreadLocal<>();
  private volatile BiConsumer<TaskLease, JsonNode> resumer;
  private volatile boolean isStopping, runsOperations;
  private long nextTakeoverAt = System.nanoTime();

  /** Unless {@code runsOperations} is true, the process takes over no task until it has received a rollout itself. */
  TaskLeases(BridgeClient bridge, boolean runsOperations) {
    this.runsOperations = runsOperations;
    this.bridge = bridge;
  }

  /**
   * Makes Clouddriver's processor use the task of a lease. The resumer gets each new lease with the protocol's
   * {@code Claim}, on its own thread. Returns false if the processor has no task repository.
   */
  boolean install(Object processor, BiConsumer<TaskLease, JsonNode> resumer) {
    Field field = ReflectionUtils.findField(processor.getClass(), null, TaskRepository.class);
    if (field == null) {
      return false;
    }
    ReflectionUtils.makeAccessible(field);
    TaskRepository repository = (TaskRepository) ReflectionUtils.getField(field, processor);
    Proxies.Handler handler = HookGuard.protect(repository, (method, arguments) -> {
      TaskLease lease = starting.get();
      if (lease == null || !method.getName().equals("create")) {
        return method.invoke(repository, arguments);
      }
      Task task = lease.task() != null ? lease.task() : (Task) method.invoke(repository, arguments);
      leases.putIfAbsent(task.getId(), lease);
      return lease.attach(task, repository);
    });
    ReflectionUtils.setField(field, processor, Proxies.wrap(TaskRepository.class, handler));
    this.resumer = resumer;
    return true;
  }

  TaskLease newLease() {
    return new TaskLease(bridge, holder);
  }

  /** Starts a task under a lease. If the lease already has a task, the processor continues that task. */
  Object start(TaskLease lease, TaskHolds.TaskStarter starter) throws ReflectiveOperationException {
    runsOperations = true;
    starting.set(lease);
    try {
      return starter.start();
    } finally {
      starting.remove();
    }
  }

  @Override
  public void afterSingletonsInstantiated() {
    startThread("fairlead-task-leases", () -> {
      try {
        while (resumer != null && (!isStopping || !leases.isEmpty())) {
          if (!sync()) {
            Thread.sleep(SYNC_INTERVAL.toMillis());
          }
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    });
  }

  private static void startThread(String name, Runnable body) {
    Thread thread = new Thread(body, name);
    thread.setDaemon(true);
    thread.start();
  }

  /** Sends the state of all leases to the bridge. Reports whether a task was taken over, so that more may wait. */
  synchronized boolean sync() {
    Map<String, State> states = new HashMap<>();
    leases.forEach((task, lease) -> states.put(task, lease.state));
    long sentAt = System.nanoTime();
    if (states.containsValue(State.RELEASED)) {
      nextTakeoverAt = sentAt + TAKEOVER_DELAY.toNanos();
    }
    // If the call fails, the leases that have ended expire instead.
    leases.keySet().removeIf(task -> states.getOrDefault(task, State.HELD) != State.HELD);
    JsonNode response;
    try {
      response = bridge.call("SyncTasks", Map.of("holder", holder, "running", select(states, State.HELD),
          "released", select(states, State.RELEASED), "finished", select(states, State.FINISHED),
          "claim", runsOperations && !isStopping && sentAt - nextTakeoverAt >= 0), SYNC_TIMEOUT);
    } catch (IOException | RuntimeException e) {
      log.debug("Fairlead: failed to renew the leases of rollout tasks: {}", e.getClass().getName());
      return false;
    }
    response.path("renewed").forEach(task -> leases.get(task.asText()).confirm(sentAt));
    for (JsonNode takeover : response.path("claimed")) {
      TaskLease lease = newLease(), previous = leases.put(takeover.path("task").asText(), lease);
      if (previous != null) {
        previous.state = State.LOST;
      }
      lease.confirm(sentAt);
      startThread("fairlead-task-resume", () -> resumer.accept(lease, takeover));
    }
    return response.path("claimed").size() > 0;
  }

  private static List<String> select(Map<String, State> states, State state) {
    return states.keySet().stream().filter(task -> states.get(task) == state).collect(Collectors.toList());
  }

  /**
   * Releases the resumable tasks at shutdown. Returns those of the tasks that this process created for which it must
   * still wait. It lists them last, because that fails with SQL up to Spinnaker 1.28,
   * and with an expired task in Redis.
   */
  List<Task> handOver(TaskRepository repository) {
    releaseResumableTasks(); // The query must not hold the lock, because the other leases still need renewals.
    return repository.listByThisInstance().stream()
        .filter(task -> resumer == null || leases.containsKey(task.getId()) || !GroupOperation.isRollout(task))
        .collect(Collectors.toList());
  }

  private synchronized void releaseResumableTasks() {
    isStopping = true;
    leases.forEach((task, lease) -> {
      if (lease.isResumable && lease.state == State.HELD) {
        lease.state = State.RELEASED;
        log.info("Fairlead: releasing task {} for another Clouddriver", task);
      }
    });
    if (!leases.isEmpty()) {
      sync();
    }
  }
}
