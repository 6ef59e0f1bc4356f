package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.data.task.InMemoryTaskRepository;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.kubernetes.op.FakeOperation;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import com.netflix.spinnaker.clouddriver.orchestration.OrchestrationProcessor;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import io.fairlead.clouddriver.optional.shared.HoldSettings;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.MDC;

@SuppressWarnings("rawtypes") // OrchestrationProcessor takes a list of raw operations.
@Timeout(30)
class OperationInterceptorTest {
  /** Has the private final fields of Clouddriver's OperationsController. */
  static final class Controller {
    private final OrchestrationProcessor orchestrationProcessor;
    private final TaskRepository taskRepository;

    Controller(OrchestrationProcessor orchestrationProcessor, TaskRepository taskRepository) {
      this.orchestrationProcessor = orchestrationProcessor;
      this.taskRepository = taskRepository;
    }
  }

  /** Has a description with credentials, but is not in the package of the Kubernetes provider. */
  static final class OtherProviderOperation extends FakeOperation {
    OtherProviderOperation() {
      super("fleet", () -> null);
    }
  }

  @TempDir Path dir;
  FakeBridge bridge;
  OperationInterceptor rollouts;
  final TaskRepository tasks = new InMemoryTaskRepository();
  final List<String> warnings = new ArrayList<>();
  final List<Object> processed = new ArrayList<>();
  /** Runs the first operation before it returns. */
  final OrchestrationProcessor processor = (provider, operations, key) -> {
    processed.addAll(operations);
    AtomicOperation<?> first = operations.get(0);
    Task task = tasks.create("ORCHESTRATION", provider + " " + key);
    TaskRepository.threadLocalTask.set(task);
    first.operate(List.of());
    TaskRepository.threadLocalTask.remove();
    return task;
  };
  final Controller controller = new Controller(processor, tasks);

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    Predicate<String> isAgentAccount = Set.of("fleet", "demo")::contains;
    HoldLimiter limiter =
        new HoldLimiter(new HoldSettings(false, Duration.ofSeconds(5), Duration.ofSeconds(30), 4), System::nanoTime);
    rollouts = new OperationInterceptor(new BridgeClient(bridge.settings()), isAgentAccount, "fleet"::equals,
        () -> new AgentJobExecutor(null, null, Duration.ZERO, Duration.ZERO), UserAccess.unknown(),
        new TaskHolds(limiter, isAgentAccount, TaskHolds.RECHECK_INTERVAL, new FakeStages()),
        new TaskLeases(null, true), new OperationInputs("fleet"::equals, new DefaultNamespaces(name -> null)));
    rollouts.install(controller, warnings::add);
  }

  @AfterEach
  void stop() {
    MDC.clear();
    TaskRepository.threadLocalTask.remove();
    bridge.close();
  }

  Task process(AtomicOperation<?>... operations) {
    return controller.orchestrationProcessor.process("kubernetes", List.of(operations), "key");
  }

  @Test
  void wrapsOnlyKubernetesOperationsOnGroups() {
    AtomicOperation<?> otherAccount = new FakeOperation("demo", () -> null);
    AtomicOperation<?> otherProvider = new OtherProviderOperation();
    Task task = process(otherAccount, new FakeOperation.Subclass("fleet"), otherProvider);
    assertEquals(3, processed.size());
    assertSame(otherAccount, processed.get(0));
    assertTrue(processed.get(1) instanceof GroupOperation);
    assertSame(otherProvider, processed.get(2));
    assertEquals("kubernetes key", task.getStatus().getStatus());
  }

  @Test
  void validatesAnnotatedDeploysAndJobsBeforeTheyRun() {
    bridge.validationResponse = "{\"problems\":[\"bad value\"]}";
    Map<String, ?> annotated = Map.of("metadata", Map.of("annotations", Map.of("fairlead.io/wait", "yes")));
    List<String> started = new ArrayList<>();
    for (String account : List.of("demo", "fleet")) {
      FakeOperation.Deploy deploy = new FakeOperation.Deploy(account, () -> started.add(account));
      deploy.description.manifests = List.of(Map.of("kind", "ConfigMap"), annotated);
      FakeOperation.Deploy singleManifest = new FakeOperation.Deploy(account, () -> started.add(account));
      singleManifest.description.manifest = annotated;
      FakeOperation.RunJob job = new FakeOperation.RunJob(account, () -> started.add(account));
      job.description.manifest = annotated;
      for (FakeOperation operation : List.of(deploy, singleManifest, job)) {
        String message = assertThrows(IllegalArgumentException.class, () -> process(operation)).getMessage();
        assertTrue(message.endsWith("bad value"), message);
      }
    }
    assertEquals(List.of(), started);
    assertEquals(6, bridge.validations.size());
  }

  @Test
  void doesNotValidateWithoutAnnotationsOrForOtherAccounts() {
    FakeOperation.Deploy plain = new FakeOperation.Deploy("demo", () -> null);
    plain.description.manifests = List.of(Map.of("kind", "ConfigMap"));
    FakeOperation.Deploy stock = new FakeOperation.Deploy("stock", () -> null);
    stock.description.manifest = Map.of("metadata", Map.of("annotations", Map.of("fairlead.io/wait", "yes")));
    FakeOperation.Deploy empty = new FakeOperation.Deploy("demo", () -> null);
    List.of(plain, stock, empty).forEach(this::process);
    assertEquals(List.of(plain, stock, empty), processed);
    assertEquals(List.of(), bridge.validations);
  }

  @Test
  void findsTheAccountOfKubernetesOperationsOnly() {
    assertEquals("demo", ClouddriverOperations.accountOf(new FakeOperation("demo", null)));
    assertEquals("demo", ClouddriverOperations.accountOf(new FakeOperation.Subclass("demo")));
    assertNull(ClouddriverOperations.accountOf(new FakeOperation(null, null)));
    assertNull(ClouddriverOperations.accountOf(new FakeOperation.Description()), "it has no field \"description\"");
    assertNull(ClouddriverOperations.accountOf(new OtherProviderOperation()));
  }

  @Test
  void reportsOnlyPollsOfRolloutsWithAnExecutionId() throws InterruptedException {
    Task unmarked = process(new FakeOperation("demo", () -> null));
    Task polledByUser = process(new FakeOperation.Subclass("fleet"));
    Task polledByOrca = process(new FakeOperation.Subclass("fleet"));
    assertSame(polledByUser, controller.taskRepository.get(polledByUser.getId()));
    MDC.put(RequestContext.EXECUTION, "execution-1");
    assertNull(controller.taskRepository.get("unknown"));
    assertSame(unmarked, controller.taskRepository.get(unmarked.getId()));
    // Reports are sent in order, so a wrong one would arrive before the second correct one.
    for (int poll = 0; poll < 2; poll++) {
      assertSame(polledByOrca, controller.taskRepository.get(polledByOrca.getId()));
      assertEquals(polledByOrca.getId(), bridge.polls.take());
    }
  }

  @Test
  void answersPollsWhileTheBridgeIsDown() {
    Task task = process(new FakeOperation.Subclass("fleet"));
    bridge.stop();
    MDC.put(RequestContext.EXECUTION, "execution-1");
    assertSame(task, controller.taskRepository.get(task.getId()));
  }

  @Test
  void propagatesTheExceptionOfTheProcessor() {
    assertThrows(IndexOutOfBoundsException.class, this::process);
  }

  @Test
  void warnsIfTheProcessorHasNoTaskRepository() {
    assertTrue(warnings.toString().contains("rollouts fail when Clouddriver restarts"), warnings.toString());
  }

  @Test
  void leavesAControllerWithOtherFieldsUnchanged() {
    var withoutTasks = new Object() {
      final OrchestrationProcessor orchestrationProcessor = processor;
    };
    var withoutProcessor = new Object() {
      final TaskRepository taskRepository = tasks;
    };
    var withoutInterface = new Object() {
      final Object orchestrationProcessor = processor;
      final TaskRepository taskRepository = tasks;
    };
    for (Object unsupported : List.of(withoutTasks, withoutProcessor, withoutInterface)) {
      warnings.clear();
      rollouts.install(unsupported, warnings::add);
      assertTrue(warnings.toString().contains("do not detect canceled pipelines"), warnings.toString());
    }
    assertSame(processor, withoutTasks.orchestrationProcessor);
    assertSame(tasks, withoutProcessor.taskRepository);
    assertSame(processor, withoutInterface.orchestrationProcessor);
    assertSame(tasks, withoutInterface.taskRepository);
  }
}
