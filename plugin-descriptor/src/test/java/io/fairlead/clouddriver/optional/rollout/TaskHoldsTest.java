package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.data.task.InMemoryTaskRepository;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.kubernetes.op.FakeOperation;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import com.netflix.spinnaker.clouddriver.orchestration.OrchestrationProcessor;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import io.fairlead.clouddriver.optional.shared.HoldSettings;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.MDC;

/** A read that is held by mistake, or that misses a completion, runs into the timeout of the test. */
@SuppressWarnings("rawtypes") // OrchestrationProcessor takes a list of raw operations.
@Timeout(30)
class TaskHoldsTest {
  /** Creates tasks as Clouddriver's processor does, but leaves their completion to the test. */
  static final class Processor implements OrchestrationProcessor {
    private final TaskRepository taskRepository;

    Processor(TaskRepository taskRepository) {
      this.taskRepository = taskRepository;
    }

    @Override
    public Task process(String provider, List<AtomicOperation> operations, String key) {
      return taskRepository.create("ORCHESTRATION", "Initializing Orchestration Task");
    }
  }

  static final class Controller {
    final OrchestrationProcessor orchestrationProcessor;
    final TaskRepository taskRepository;

    Controller(OrchestrationProcessor orchestrationProcessor, TaskRepository taskRepository) {
      this.orchestrationProcessor = orchestrationProcessor;
      this.taskRepository = taskRepository;
    }
  }

  @TempDir Path dir;
  FakeBridge bridge;
  final AtomicLong now = new AtomicLong();
  final TaskRepository storage = new InMemoryTaskRepository();
  final AtomicInteger reads = new AtomicInteger();
  /** Runs before each read of the storage. */
  volatile Runnable onRead = () -> {};
  final FakeStages stages = new FakeStages();
  Controller controller;

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    controller = newReplica(true);
    MDC.put(RequestContext.EXECUTION, "execution:stage:1");
  }

  @AfterEach
  void stop() {
    MDC.clear();
    bridge.close();
  }

  Controller newReplica(boolean enabled) {
    TaskRepository repository = Proxies.wrap(TaskRepository.class, (method, arguments) -> {
      if (method.getName().equals("get")) {
        reads.incrementAndGet();
        onRead.run();
      }
      return method.invoke(storage, arguments);
    });
    Controller replica = new Controller(new Processor(repository), repository);
    Predicate<String> isAgentAccount = "prod"::equals;
    HoldLimiter limiter =
        new HoldLimiter(new HoldSettings(enabled, Duration.ofHours(1), Duration.ofSeconds(30), 4), now::get);
    new OperationInterceptor(new BridgeClient(bridge.settings()), isAgentAccount, account -> false, () -> null,
        UserAccess.unknown(), new TaskHolds(limiter, isAgentAccount, Duration.ofHours(1), stages),
        new TaskLeases(null, true), new OperationInputs(account -> false, new DefaultNamespaces(name -> null)))
        .install(replica, warning -> {});
    return replica;
  }

  static Task startTask(Controller replica, String... accounts) {
    List<AtomicOperation> operations = new ArrayList<>();
    for (String account : accounts) {
      operations.add(new FakeOperation(account, () -> null));
    }
    return replica.orchestrationProcessor.process("kubernetes", operations, "key");
  }

  /** Returns a task that runs on another replica and has the given line in its log. */
  Task remoteTask(String phase, String line) {
    Task task = startTask(newReplica(true), "prod");
    task.updateStatus(phase, line);
    return task;
  }

  void runAtRead(int read, Runnable action) {
    reads.set(0);
    onRead = () -> {
      if (reads.get() == read) {
        action.run();
      }
    };
  }

  boolean readsAsCompleted(Task task) {
    return controller.taskRepository.get(task.getId()).getStatus().isCompleted();
  }

  @Test
  void answersWhenALocalTaskCompletesOrFails() throws Exception {
    for (boolean fails : List.of(false, true)) {
      Task task = startTask(controller, "prod");
      reads.set(0);
      FutureTask<Boolean> completed = new FutureTask<>(() -> {
        MDC.put(RequestContext.EXECUTION, "execution:stage:" + task.getId());
        return readsAsCompleted(task);
      });
      Thread reader = new Thread(completed);
      reader.start();
      while (reader.getState() != Thread.State.TIMED_WAITING && !completed.isDone()) {
        Thread.yield();
      }
      if (fails) {
        task.fail(false);
      } else {
        task.complete();
      }
      assertTrue(completed.get());
      assertEquals(2, reads.get());
    }
  }

  @Test
  void pollsTheTaskOfAnotherReplica() {
    for (String line : List.of("Beginning deployment of manifests in account prod ...",
        "Starting scale operation in account prod...")) {
      Task task = remoteTask("OPERATION", line);
      runAtRead(2, task::complete);
      assertTrue(readsAsCompleted(task), line);
    }
  }

  @Test
  void readsAccountNamesWithSpacesFromTheTaskLog() {
    for (String line : List.of("Beginning deployment of manifests in account Prod EU Inc. ...",
        "Starting scale operation in account Prod EU Inc....")) {
      assertEquals(Set.of("Prod EU Inc."), ClouddriverOperations.accountsInLog(remoteTask("OPERATION", line)), line);
    }
  }

  @Test
  void returnsTheRunningTaskAtTheDeadline() {
    Task task = remoteTask("OPERATION", "Starting scale operation in account prod...");
    runAtRead(2, () -> now.addAndGet(Duration.ofHours(1).toNanos()));
    assertFalse(readsAsCompleted(task));
    assertEquals(2, reads.get());
  }

  @Test
  void holdsARolloutBrieflyAndReportsOnlyTheArrivalOfThePoll() throws InterruptedException {
    Task task = remoteTask(GroupOperation.PHASE, "group fleet: planning");
    runAtRead(2, () -> {
      while (!task.getId().equals(bridge.polls.poll())) {
        Thread.yield();
      }
      now.addAndGet(TaskHolds.MAX_ROLLOUT_HOLD.toNanos());
    });
    assertFalse(readsAsCompleted(task));
    // Reports are sent in order, so a second report of the first task would arrive no later than this one.
    Task next = remoteTask(GroupOperation.PHASE, "group fleet: planning");
    next.complete();
    assertTrue(readsAsCompleted(next));
    assertEquals(next.getId(), bridge.polls.take());
    assertTrue(bridge.polls.isEmpty());
  }

  /** Returns how many periods of MAX_ROLLOUT_HOLD a poll of a running rollout is held. */
  int countHeldPeriods(Task task) {
    reads.set(0);
    onRead = () -> now.addAndGet(TaskHolds.MAX_ROLLOUT_HOLD.toNanos());
    assertFalse(readsAsCompleted(task));
    return reads.get() - 1;
  }

  @Test
  void extendsTheHoldOfAFinishingRolloutWhileOrcaWaits() {
    Task task = remoteTask(GroupOperation.PHASE, "group fleet: planning");
    stages.status = Stages.Status.WAITING;
    assertEquals(1, countHeldPeriods(task));
    new RolloutLog(task, now::get).markFinishing("fleet");
    assertEquals(10, countHeldPeriods(task));
    for (Stages.Status status : List.of(Stages.Status.STOPPED, Stages.Status.UNKNOWN)) {
      stages.status = status;
      assertEquals(1, countHeldPeriods(task));
    }
  }

  @Test
  void neverHoldsOrChangesTheTasksOfOtherAccounts() {
    Task stock = startTask(controller, "stock"), mixed = startTask(controller, "prod", "stock");
    stock.updateStatus("OPERATION", "Beginning deployment of manifests in account stock ...");
    assertSame(stock, controller.taskRepository.get(stock.getId()));
    assertSame(mixed, controller.taskRepository.get(mixed.getId()));
    assertNull(controller.taskRepository.get("unknown"));
    assertEquals(3, reads.get());
  }

  @Test
  void neverHoldsOtherCallersOrIfDisabled() {
    Controller disabled = newReplica(false);
    Task task = startTask(disabled, "prod");
    assertSame(task, disabled.taskRepository.get(task.getId()));
    MDC.clear();
    assertFalse(readsAsCompleted(startTask(controller, "prod")));
    assertEquals(2, reads.get());
  }
}
