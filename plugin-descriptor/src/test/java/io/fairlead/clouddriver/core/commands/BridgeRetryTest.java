package io.fairlead.clouddriver.core.commands;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.data.task.InMemoryTaskRepository;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.BridgeRetry;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests which commands wait for the bridge or an agent. One that waits by mistake runs into the timeout. */
@Timeout(30)
class BridgeRetryTest {
  static final FakeBridge.Responder SUCCESS = (request, out) -> FakeBridge.exit(out, "{}");

  @TempDir Path dir;
  FakeBridge bridge;
  BridgeRetry retry = new BridgeRetry(Duration.ofHours(1), Duration.ofMillis(1));
  AgentWait agentWait = new AgentWait(1, Duration.ZERO);
  final Task task = new InMemoryTaskRepository().create("DEPLOY", "started");

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
  }

  @AfterEach
  void stop() {
    bridge.close();
  }

  /** Runs a command as part of the task, or outside any task if the task is null. */
  JobResult<String> run(Task owner, String arguments) {
    TaskRepository.threadLocalTask.set(owner);
    try {
      return new AgentJobExecutor(null, new BridgeClient(bridge.settings()), Duration.ofSeconds(20),
          BridgeClient.IDLE_TIMEOUT, retry, agentWait, account -> null, (account, isReadOnly, request) -> {})
          .runJob(new JobRequest(List.of(("agent://a " + arguments).split(" "))));
    } finally {
      TaskRepository.threadLocalTask.remove();
    }
  }

  @Test
  void runsCommandOnceAfterTheBridgeHasRestarted() throws Exception {
    bridge.execute = SUCCESS;
    bridge.stop();
    FutureTask<JobResult<String>> result = new FutureTask<>(() -> run(task, "apply"));
    Thread thread = new Thread(result);
    thread.start();
    // The thread sleeps with a timeout only between attempts.
    while (thread.getState() != Thread.State.TIMED_WAITING && !result.isDone()) {
      Thread.yield();
    }
    bridge.start();
    assertEquals(JobResult.Result.SUCCESS, result.get().getResult(), result.get().getError());
    assertEquals(1, bridge.requests.size());
  }

  @Test
  void retriesWhileTheBridgeIsStarting() {
    bridge.execute = (request, out) ->
        (bridge.requests.size() < 3 ? FakeBridge.error("unavailable") : SUCCESS).write(request, out);
    assertEquals(JobResult.Result.SUCCESS, run(task, "apply").getResult());
    assertEquals(3, bridge.requests.size());
  }

  /** Responds that the agent is expected back, until the bridge has received a number of requests. */
  void expectAgentUntilRequest(int request) {
    bridge.execute = (message, out) -> FakeBridge.exit(out,
        bridge.requests.size() < request ? "{\"code\":1,\"killed\":true,\"agentExpected\":true}" : "{}");
  }

  @Test
  void repeatsATasksCommandWhileItsAgentIsExpected() {
    expectAgentUntilRequest(4);
    assertEquals(JobResult.Result.SUCCESS, run(task, "apply").getResult());
    assertEquals(4, bridge.requests.size());
    assertEquals(1,
        task.getHistory().stream().filter(entry -> entry.getStatus().contains("waiting for the agent")).count());

    expectAgentUntilRequest(6);
    assertEquals(JobResult.Result.SUCCESS, run(task, "get pod web").getResult(), "the slot is free again");
  }

  @Test
  void keepsWaitingForAnAgentWhileTheBridgeRestarts() {
    retry = BridgeRetry.NONE;
    expectAgentUntilRequest(4);
    FakeBridge.Responder running = bridge.execute;
    bridge.execute = (request, out) ->
        (bridge.requests.size() == 2 ? FakeBridge.error("unavailable") : running).write(request, out);
    assertEquals(JobResult.Result.SUCCESS, run(task, "apply").getResult());
    assertEquals(4, bridge.requests.size());
  }

  @Test
  void doesNotWaitForAnAgentOutsideTasksOrWithoutASlot() {
    expectAgentUntilRequest(3);
    assertEquals(JobResult.Result.FAILURE, run(null, "get pod web").getResult());
    agentWait = new AgentWait(0, Duration.ZERO);
    assertTrue(run(task, "apply").getError().contains("too many tasks"));
    assertEquals(2, bridge.requests.size());
  }

  @Test
  void doesNotSendACommandAfterItsStageHasEnded() {
    expectAgentUntilRequest(3);
    agentWait.stopIf(() -> bridge.requests.size() == 2);
    assertTrue(run(task, "apply").getError().contains("its stage has ended"));
    assertEquals(2, bridge.requests.size());
  }

  @Test
  void neverRepeatsACommandThatMayHaveStartedOrWasRejected() {
    List<FakeBridge.Responder> responders = List.of((request, out) -> {}, (request, out) -> {
      FakeBridge.envelope(out, 0, "{}");
      FakeBridge.error("unavailable").write(request, out);
    }, FakeBridge.error("unauthenticated"));
    for (FakeBridge.Responder responder : responders) {
      bridge.execute = responder;
      assertEquals(JobResult.Result.FAILURE, run(task, "apply").getResult());
    }
    bridge.status = 504;
    assertEquals(JobResult.Result.FAILURE, run(task, "apply").getResult());
    assertEquals(4, bridge.requests.size());
  }

  @Test
  void doesNotWaitOutsideTasksOrForNamespaceLists() {
    bridge.stop();
    for (JobResult<String> result : List.of(run(null, "get pod web"), run(task, "-o json get namespace"))) {
      assertTrue(result.getError().endsWith("running); the command was not started\n"), result.getError());
    }
  }

  @Test
  void failsAsNotStartedAfterTheTimeout() {
    retry = new BridgeRetry(Duration.ofMillis(20), Duration.ofMillis(1));
    bridge.stop();
    JobResult<String> result = run(task, "apply");
    assertTrue(result.isKilled());
    assertTrue(result.getError().endsWith("; waited 0s; the command was not started\n"), result.getError());
  }
}
