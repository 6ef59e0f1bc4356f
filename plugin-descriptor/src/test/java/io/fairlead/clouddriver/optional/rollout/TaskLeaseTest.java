package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.data.task.InMemoryTaskRepository;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.commands.CommandResult;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class TaskLeaseTest {
  final TaskRepository tasks = new InMemoryTaskRepository();
  final Task task = tasks.create("ORCHESTRATION", "started");
  final TaskLease lease = new TaskLease(null, "first");

  Task withFailingUpdates() {
    return lease.attach(Proxies.wrap(Task.class, (method, arguments) -> {
      if (method.getName().equals("updateStatus")) {
        throw new IllegalStateException("the database is down");
      }
      return method.invoke(task, arguments);
    }), tasks);
  }

  @Test
  void leavesTheTaskToItsNewHolder() {
    Task old = lease.attach(task, tasks);
    TaskLease next = new TaskLease(null, "second");
    assertEquals(0, next.takeOver(task));
    old.fail(false);
    assertFalse(task.getStatus().isCompleted());
    assertThrows(IOException.class, () -> lease.save("r1", 0, new byte[1]));
    next.attach(task, tasks).complete();
    assertTrue(task.getStatus().isCompleted());
    assertEquals(TaskLease.State.FINISHED, next.state);
  }

  @Test
  void releasesATaskWhoseResultCannotBeWritten() {
    lease.isResumable = true;
    Task guarded = withFailingUpdates();
    assertThrows(IllegalStateException.class, () -> guarded.updateStatus(GroupOperation.PHASE, "wave 1"));
    assertEquals(TaskLease.State.HELD, lease.state);
    assertThrows(IllegalStateException.class, () -> guarded.updateStatus("ORCHESTRATION", "failed"));
    guarded.complete();
    assertFalse(task.getStatus().isCompleted());
    assertEquals(TaskLease.State.RELEASED, lease.state);
  }

  @Test
  void neverCompletesATaskWhoseFailureWasLost() {
    Task guarded = withFailingUpdates();
    assertThrows(IllegalStateException.class, () -> guarded.updateStatus("ORCHESTRATION", "failed"));
    guarded.complete();
    assertTrue(task.getStatus().isFailed());
  }

  @Test
  void addsTheOutputsOnlyOnce() {
    Object outputs = Map.of("manifests", List.of()), error = Map.of("type", "EXCEPTION");
    task.addResultObjects(List.of(outputs));
    lease.takeOver(task);
    lease.attach(task, tasks).addResultObjects(List.of(outputs));
    lease.attach(task, tasks).addResultObjects(List.of(error));
    assertEquals(List.of(outputs, error), task.getResultObjects());
  }

  @Test
  void failsAnOldTaskOnlyIfItNeverReachedTheBridge() {
    Task old = Proxies.wrap(Task.class, (method, arguments) ->
        method.getName().equals("getStartTimeMs") ? (Object) 0L : method.invoke(task, arguments));
    GroupOperation.failIfNeverStarted(old);
    task.updateStatus(GroupOperation.START_PHASE, "waiting");
    GroupOperation.failIfNeverStarted(task);
    assertFalse(task.getStatus().isCompleted());
    GroupOperation.failIfNeverStarted(old);
    assertTrue(task.getStatus().isFailed());
  }

  @Test
  void storesOnlyTheVersionsOfDeployedResources() {
    String version = "{\"metadata\":{\"annotations\":{\"artifact.spinnaker.io/name\":\"web\"}}}";
    CommandResult list =
        new CommandResult("{\"items\":[{\"data\":1}," + version + "," + version.replace("web", "db") + "]}", "", true);
    list.shared = true;
    List<String> secrets = List.of("get", "secret"), definitions = List.of("get", "customResourceDefinition");
    List<Map<?, ?>> manifests = List.of(Map.of("metadata", Map.of("name", "web")));
    assertEquals(list, CheckpointReads.reduce(definitions, list, manifests));
    List<Checkpoint.Read> stored =
        CheckpointReads.store(Map.of(secrets, CheckpointReads.reduce(secrets, list, manifests), definitions, list));
    assertEquals(1, stored.size());
    assertEquals("{\"items\":[" + version + "]}", stored.get(0).output);
  }

  @Test
  void explainsATaskThatNeverStartedOnAReadReplica() {
    task.updateStatus(GroupOperation.START_PHASE, "waiting");
    Task copy = GroupOperation.failIfNeverStarted(Proxies.wrap(Task.class, (method, arguments) -> {
      if (method.getReturnType() == void.class) {
        throw new IllegalStateException("the database is read-only");
      }
      return method.getName().equals("getStartTimeMs") ? (Object) 0L : method.invoke(task, arguments);
    }));
    assertEquals(task.getId(), copy.getId());
    assertTrue(copy.getStatus().isFailed() && !copy.isRetryable());
    assertTrue(copy.getResultObjects().toString().contains("before it could reach the bridge"));
  }

  @Test
  void becomesTheOwnerOfAResumedTask() {
    String self = task.getOwnerId();
    task.updateOwnerId("id@deleted-pod", "ORCHESTRATION");
    lease.takeOver(task);
    lease.attach(task, tasks);
    assertEquals(self, task.getOwnerId());
    assertFalse(lease.isLost());
  }
}
