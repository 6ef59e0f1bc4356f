package io.fairlead.clouddriver;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.slf4j.MDC;

/**
 * The changes that one operation would make in the members of a group. A plan is a run of Clouddriver's own code whose
 * reads go to one member. An operation without member-specific reads has one plan for all members.
 */
final class Plans {
  /** The member name of the plan that applies to all members. */
  private static final String ALL_MEMBERS = "";
  private static final int MAX_THREADS = 32;

  private final String group;
  private final Supplier<Object> operation;
  /** Runs a planning read for a member. */
  private final BiFunction<String, List<String>, CommandResult> reader;
  /** Read results that are the same for all members. They never change, so every plan chooses the same versions. */
  private final Map<List<String>, CommandResult> sharedReads = new ConcurrentHashMap<>();
  private final Map<String, OperationRun> runs = new ConcurrentHashMap<>();
  private final Map<String, Boolean> disconnected = new ConcurrentHashMap<>();
  private final Task task;

  Plans(String group, Supplier<Object> operation, BiFunction<String, List<String>, CommandResult> reader, Task task) {
    this.group = group;
    this.operation = operation;
    this.reader = reader;
    this.task = task;
  }

  /** Returns the plan for all members, or null if the operation needs one for each member. */
  OperationRun planForAll() {
    OperationRun run = run(ALL_MEMBERS);
    if (run.reads.values().stream().anyMatch(result -> result.needsMember)) {
      return null;
    }
    runs.put(ALL_MEMBERS, run);
    return run;
  }

  /** Creates new plans for the given members. */
  void plan(List<String> members) {
    if (members.isEmpty()) {
      return;
    }
    planMember(members.get(0)); // The first plan fills sharedReads, and each shared read queries every member.
    Map<String, String> context = Objects.requireNonNullElse(MDC.getCopyOfContextMap(), Map.of());
    ExecutorService threads = Executors.newFixedThreadPool(MAX_THREADS);
    try {
      CompletableFuture.allOf(members.stream().skip(1).map(member -> CompletableFuture.runAsync(() -> {
        MDC.setContextMap(context);
        planMember(member);
      }, threads)).toArray(CompletableFuture<?>[]::new)).join();
    } finally {
      threads.shutdown();
    }
  }

  private void planMember(String member) {
    OperationRun run = run(member);
    disconnected.put(member, run.reads.values().stream().anyMatch(result -> result.killed));
    if (!run.deploysManifests) {
      run.reads.clear(); // Reads can be as large as a list of all pods, and only deploys are replayed.
    }
    runs.put(member, run);
  }

  private OperationRun run(String member) {
    return new OperationRun(group, arguments -> read(member, arguments), List.of())
        .run(operation, discardUpdates(task));
  }

  private CommandResult read(String member, List<String> arguments) {
    CommandResult result = sharedReads.get(arguments);
    if (result == null) {
      result = reader.apply(member, arguments);
    }
    return result.shared && result.success ? Objects.requireNonNullElse(sharedReads.putIfAbsent(arguments, result),
        result) : result;
  }

  /** Returns a task that ignores updates: the log must not show what was only planned. */
  private static Task discardUpdates(Task task) {
    return Proxies.wrap(Task.class, (method, arguments) ->
        method.getReturnType() == void.class ? null : method.invoke(task, arguments));
  }

  /** Adds the fields {@code commands} and {@code plans} to a request. */
  void addTo(Map<String, Object> request) {
    Map<Map<String, Object>, Integer> commands = new LinkedHashMap<>();
    List<Map<String, Object>> plans = new ArrayList<>();
    runs.forEach((member, run) -> {
      if (run.failure != null) {
        String message = Objects.toString(run.failure.getMessage(), "").trim();
        // An empty error would mean that the member has nothing to do.
        plans.add(Map.of("member", member, "error", message.isEmpty() ? run.failure.getClass().getName() : message,
            "disconnected", disconnected.getOrDefault(member, false)));
        return;
      }
      List<Integer> indexes = new ArrayList<>();
      run.writes.forEach(write -> indexes.add(commands.computeIfAbsent(write, added -> commands.size())));
      plans.add(Map.of("member", member, "commands", indexes));
    });
    request.put("commands", List.copyOf(commands.keySet()));
    request.put("plans", plans);
  }

  /** Adds the plans to a checkpoint, with the reads that later plans and the result need. */
  @SuppressWarnings("unchecked")
  void addTo(Checkpoint checkpoint, List<Map<?, ?>> manifests) {
    Map<String, Object> request = new LinkedHashMap<>();
    addTo(request);
    checkpoint.commands = (List<Map<String, Object>>) request.get("commands");
    checkpoint.plans = (List<Map<String, Object>>) request.get("plans");
    if (checkpoint.reads.isEmpty()) {
      // All members have the same shared reads. The result comes from the outputs, so any member's other reads serve.
      runs.values().stream().filter(run -> run.failure == null && run.deploysManifests).findFirst()
          .ifPresent(run -> checkpoint.reads = CheckpointReads.store(run.reads, manifests));
    }
  }

  /** Loads the plans of a checkpoint. Planning again would see the rollout's own changes, such as its new versions. */
  void restore(Checkpoint checkpoint) {
    Map<List<String>, CommandResult> reads = CheckpointReads.restore(checkpoint.reads);
    sharedReads.putAll(reads);
    sharedReads.values().removeIf(result -> !result.shared || !result.success);
    for (Map<String, Object> plan : checkpoint.plans) {
      OperationRun run = new OperationRun(group, null, List.of());
      for (Object index : (List<?>) plan.getOrDefault("commands", List.of())) {
        run.writes.add(checkpoint.commands.get((Integer) index));
      }
      run.deploysManifests = run.writes.stream().anyMatch(write -> !"".equals(write.get("stdin")));
      run.reads.putAll(reads);
      run.failure = plan.containsKey("error") ? new IllegalStateException((String) plan.get("error")) : null;
      disconnected.put((String) plan.get("member"), Boolean.TRUE.equals(plan.get("disconnected")));
      runs.put((String) plan.get("member"), run);
    }
  }

  /** Returns the operation's result by replaying a member's plan with that member's real outputs. */
  Object replay(String member, List<CommandResult> outputs) {
    OperationRun planned = runs.getOrDefault(member, runs.get(ALL_MEMBERS));
    if (planned == null || !planned.deploysManifests && !runs.containsKey(ALL_MEMBERS)) {
      return planned == null ? null : planned.result;
    }
    OperationRun run = new OperationRun(group,
        arguments -> planned.reads.containsKey(arguments) ? planned.reads.get(arguments) : read(member, arguments),
            outputs).run(operation, task);
    if (run.failure != null) {
      throw run.failure;
    }
    return run.result;
  }
}
