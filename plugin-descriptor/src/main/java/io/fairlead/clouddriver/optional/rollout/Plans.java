package io.fairlead.clouddriver.optional.rollout;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.commands.CommandResult;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * The changes that one operation would make in the members of a group. A plan is a run of Clouddriver's own code whose
 * reads go to one member. An operation without member-specific reads has one plan for all members.
 */
final class Plans {
  /** The member name of the plan that applies to all members. */
  private static final String ALL_MEMBERS = "";

  private final String group;
  /** Runs the operation for a member. */
  private final Function<String, Object> operation;
  /** Runs a planning read for a member. */
  private final BiFunction<String, List<String>, CommandResult> reader;
  /** Read results that are the same for all members. They never change, so every plan chooses the same versions. */
  private final Map<List<String>, CommandResult> sharedReads = new ConcurrentHashMap<>();
  private final Map<String, OperationRun> runs = new ConcurrentHashMap<>();
  /** The distinct commands, which the runs share. */
  private final Map<Map<String, Object>, Map<String, Object>> distinctWrites = new ConcurrentHashMap<>();
  /** The length of the JSON that the largest run has handled, which is the estimate for further runs. */
  private final AtomicLong maxRunLength = new AtomicLong();
  private final Task task;
  private final List<Map<?, ?>> manifests;
  private final PlanningPool pool;
  /** The reads of one member's deploy. They serve any replay, because the result comes from the outputs. */
  private volatile Map<List<String>, CommandResult> deployReads = Map.of();

  Plans(String group, Function<String, Object> operation, BiFunction<String, List<String>, CommandResult> reader,
      Task task, List<Map<?, ?>> manifests, PlanningPool pool) {
    this.manifests = manifests;
    this.pool = pool;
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
    deployReads = run.deploysManifests ? run.reads : Map.of();
    runs.put(ALL_MEMBERS, run);
    return run;
  }

  /** Creates new plans for the given members. */
  void plan(List<String> members) {
    List<CompletableFuture<?>> started = new ArrayList<>();
    for (String member : members) {
      // The first plan shows how much memory a plan needs. It also fills sharedReads, which query every member.
      started.add(pool.startOrRun(maxRunLength.get(), () -> planMember(member)));
    }
    started.forEach(CompletableFuture::join);
  }

  /** Plans a member, and keeps only what differs from the other members. */
  private OperationRun planMember(String member) {
    OperationRun run = run(member);
    maxRunLength.accumulateAndGet(run.jsonLength + 1, Math::max);
    if (run.deploysManifests && run.failure == null && deployReads.isEmpty()) {
      deployReads = Map.copyOf(run.reads);
    }
    OperationRun plan = new OperationRun(group, null, List.of());
    run.writes.forEach(write -> plan.writes.add(distinctWrites.computeIfAbsent(write, added -> added)));
    plan.deploysManifests = run.deploysManifests;
    plan.disconnected = run.disconnected;
    plan.targetNotFound = run.targetNotFound;
    plan.failure = run.failure;
    plan.result = run.deploysManifests ? null : run.result; // A deploy is replayed.
    runs.put(member, plan);
    return plan;
  }

  private OperationRun run(String member) {
    // Clouddriver reads one resource at a time. Start the reads that it made for another member all at once.
    Map<List<String>, CompletableFuture<CommandResult>> started = new HashMap<>();
    deployReads.forEach((arguments, earlier) -> {
      if (!earlier.shared) {
        started.put(arguments, pool.tryStart(earlier.output.length(), () -> read(member, arguments)));
      }
    });
    return new OperationRun(group, arguments -> {
      CompletableFuture<CommandResult> result = started.remove(arguments);
      return result == null ? read(member, arguments) : result.join();
    }, List.of()).run(() -> operation.apply(member), discardUpdates(task));
  }

  private CommandResult read(String member, List<String> arguments) {
    CommandResult known = sharedReads.get(arguments);
    CommandResult result = known == null ? reader.apply(member, arguments) : known;
    return result.shared && result.success
        ? sharedReads.computeIfAbsent(arguments, key -> CheckpointReads.reduce(key, result, manifests)) : result;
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
            "disconnected", run.disconnected, "targetNotFound", run.targetNotFound));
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
  void addTo(Checkpoint checkpoint) {
    Map<String, Object> request = new LinkedHashMap<>();
    addTo(request);
    checkpoint.commands = (List<Map<String, Object>>) request.get("commands");
    checkpoint.plans = (List<Map<String, Object>>) request.get("plans");
    if (checkpoint.reads.isEmpty()) {
      checkpoint.reads = CheckpointReads.store(deployReads);
    }
  }

  /** Loads the plans of a checkpoint. Planning again would see the rollout's own changes, such as its new versions. */
  void restore(Checkpoint checkpoint) {
    deployReads = CheckpointReads.restore(checkpoint.reads);
    sharedReads.putAll(deployReads);
    sharedReads.values().removeIf(result -> !result.shared || !result.success);
    for (Map<String, Object> plan : checkpoint.plans) {
      OperationRun run = new OperationRun(group, null, List.of());
      for (Object index : (List<?>) plan.getOrDefault("commands", List.of())) {
        run.writes.add(checkpoint.commands.get((Integer) index));
      }
      run.deploysManifests = run.writes.stream().anyMatch(write -> !"".equals(write.get("stdin")));
      run.failure = plan.containsKey("error") ? new IllegalStateException((String) plan.get("error")) : null;
      run.disconnected = Boolean.TRUE.equals(plan.get("disconnected"));
      run.targetNotFound = Boolean.TRUE.equals(plan.get("targetNotFound"));
      runs.put((String) plan.get("member"), run);
    }
  }

  /** Returns the operation's result for a member. Only a deploy or a plan for all members is replayed. */
  Object resultOf(String member, List<CommandResult> outputs) {
    OperationRun planned = runs.getOrDefault(member, runs.get(ALL_MEMBERS));
    if (planned == null || !planned.deploysManifests && !runs.containsKey(ALL_MEMBERS)) {
      return planned == null ? null : planned.result;
    }
    return replay(member, outputs);
  }

  /** Returns the operation's result by replaying a member's plan with that member's real outputs. */
  Object replay(String member, List<CommandResult> outputs) {
    OperationRun run = new OperationRun(group,
        arguments -> deployReads.containsKey(arguments) ? deployReads.get(arguments) : read(member, arguments),
            outputs);
    try (BufferedLog log = new BufferedLog(task)) {
      run.run(() -> operation.apply(member), log.task());
    }
    if (run.failure != null) {
      throw run.failure;
    }
    return run.result;
  }
}
