package io.fairlead.clouddriver.optional.rollout;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.data.task.InMemoryTaskRepository;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import com.netflix.spinnaker.clouddriver.kubernetes.op.FakeOperation;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.BridgeRetry;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import io.fairlead.clouddriver.core.commands.AgentWait;
import io.fairlead.clouddriver.core.commands.CommandResult;
import io.fairlead.clouddriver.core.commands.TaskWarnings;
import io.fairlead.clouddriver.optional.shared.FakeFiat;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.zip.GZIPInputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.MDC;

/** Tests GroupOperation, Plans and OperationRun together. The members of the group "fleet" are a, b and c. */
@Timeout(30)
class GroupOperationTest {
  HookGuard guard = HookGuard.current();
  static final String RECORDED = "{'recorded':true}", SUCCESS = "{'result':{'member':'a'}}";
  static final String PLAN_ALL_MEMBERS = "{'plan':{'members':['a','b','c'],'wave':1}}";

  @TempDir Path dir;
  FakeBridge bridge;
  BridgeClient client;
  AgentJobExecutor executor;
  final UserAccess userAccess = new UserAccess("fleet"::equals);
  final Task task = new InMemoryTaskRepository().create("ORCHESTRATION", "started");
  /** What "get replicas" returns in each member. A member without an entry is disconnected. */
  final Map<String, String> replicas = new ConcurrentHashMap<>(Map.of("a", "1", "b", "2", "c", "2"));

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    bridge.execute = this::respondToRead;
    client = new BridgeClient(bridge.settings());
    executor = new AgentJobExecutor(null, client, Duration.ofSeconds(20), BridgeClient.IDLE_TIMEOUT,
        BridgeRetry.DEFAULT, new AgentWait(0, Duration.ZERO), account -> null,
        (account, isReadOnly, request) -> request.put("access", userAccess.lookUp(account)));
    TaskRepository.threadLocalTask.set(task);
    MDC.put(RequestContext.USER, "ann");
    MDC.put(RequestContext.EXECUTION, "execution-1");
    MDC.put(RequestContext.APPLICATION, "shop");
  }

  @AfterEach
  void stop() {
    MDC.clear();
    TaskRepository.threadLocalTask.remove();
    bridge.close();
  }

  /** "get versions" is a shared read, and any other read needs a member. */
  void respondToRead(JsonNode request, OutputStream out) {
    String member = request.at("/planning/member").asText();
    if (!request.has("planning")) {
      FakeBridge.exit(out, "{}");
    } else if (words(request.get("arguments")).equals("get versions")) {
      FakeBridge.frame(out, "stdout", "v7");
      FakeBridge.exit(out, "{\"shared\":true}");
    } else if (member.isEmpty()) {
      FakeBridge.exit(out, "{\"code\":1,\"needsMember\":true}");
    } else if (replicas.containsKey(member)) {
      FakeBridge.frame(out, "stdout", replicas.get(member));
      FakeBridge.exit(out, "{}");
    } else {
      FakeBridge.frame(out, "stderr", "not connected\n");
      FakeBridge.exit(out, "{\"code\":1,\"killed\":true}");
    }
  }

  /** Returns a response with frames in single-quoted JSON. The stream breaks unless the last frame ends the call. */
  static FakeBridge.Responder frames(String... frames) {
    return (request, out) -> {
      for (String frame : frames) {
        FakeBridge.envelope(out, 0, frame.replace('\'', '"'));
        if (frame.startsWith("{'plan'") || frame.startsWith("{'result'")) {
          FakeBridge.envelope(out, 2, "{}");
        }
      }
    };
  }

  static String base64(String text) {
    return Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8));
  }

  static String words(JsonNode array) {
    List<String> words = new ArrayList<>();
    array.forEach(word -> words.add(word.asText()));
    return String.join(" ", words);
  }

  /** Runs a command on the group as Clouddriver does, and returns its output. */
  String kubectl(String arguments, String stdin) {
    JobResult<String> result = executor.runJob(new JobRequest(List.of(("agent://fleet " + arguments).split(" ")),
        new ByteArrayInputStream(stdin.getBytes(StandardCharsets.UTF_8))));
    assertFalse(result.isKilled());
    if (result.getResult() != JobResult.Result.SUCCESS) {
      throw new IllegalStateException(result.getError());
    }
    return result.getOutput();
  }

  Object deploy() {
    String version = kubectl("get versions", "");
    TaskRepository.threadLocalTask.get().updateStatus("DEPLOY", "deploying " + version);
    return kubectl("apply", "config-" + version) + ", " + kubectl("apply", "web");
  }

  Object deployWithSourceCapacity() {
    return kubectl("apply", "web-" + kubectl("get versions", "") + " x" + kubectl("get replicas", ""));
  }

  Object operate(Supplier<Object> body) {
    return newOperation(body, null).operate(List.of());
  }

  GroupOperation newOperation(Supplier<Object> body, Checkpoint checkpoint) {
    TaskLease lease = new TaskLease(client, "holder");
    lease.attach(task, new InMemoryTaskRepository());
    return new GroupOperation(new FakeOperation("fleet", body),
        name -> new FakeOperation("fleet", () -> kubectl("delete " + name, "")), "fleet", client, executor, userAccess,
        new ManifestValidation(client, BridgeRetry.NONE, "fleet", List.of()), Duration.ZERO, lease, checkpoint,
        new FakeStages(), guard);
  }

  @Test
  void reportsCodeThatCannotBeLinked() {
    List<String> reported = new ArrayList<>();
    guard = new HookGuard(error -> reported.add(error.getMessage()));

    assertThrows(Throwable.class, () -> operate(() -> {
      throw new NoSuchMethodError("gone");
    }));
    assertEquals(List.of("gone"), reported);
  }

  String failureOf(Supplier<Object> body) {
    return assertThrows(IllegalStateException.class, () -> operate(body)).getMessage();
  }

  List<JsonNode> rollouts() {
    return bridge.requests.stream().filter(request -> request.has("id")).collect(Collectors.toList());
  }

  /** Returns the Execute requests, sorted, as "member: arguments". */
  List<String> executed() {
    return bridge.requests.stream().filter(request -> !request.has("id"))
        .map(request -> request.at("/planning/member").asText() + ": " + words(request.get("arguments")))
        .sorted().collect(Collectors.toList());
  }

  /** Returns the commands of each plan in a Rollout request, or its error. */
  Map<String, String> plans(int call) {
    JsonNode request = rollouts().get(call);
    Map<String, String> plans = new TreeMap<>();
    for (JsonNode plan : request.get("plans")) {
      List<String> commands = new ArrayList<>();
      for (JsonNode index : plan.path("commands")) {
        JsonNode command = request.get("commands").get(index.asInt());
        String stdin = new String(Base64.getDecoder().decode(command.get("stdin").asText()), StandardCharsets.UTF_8);
        commands.add((words(command.get("arguments")) + " " + stdin).trim());
      }
      plans.put(plan.get("member").asText(), !plan.has("error") ? String.join("; ", commands)
          : (plan.get("disconnected").asBoolean() ? "disconnected: " : "error: ") + plan.get("error").asText());
    }
    return plans;
  }

  List<String> fieldOfRollouts(String field) {
    return rollouts().stream().map(request -> request.path(field).asText()).collect(Collectors.toList());
  }

  List<String> taskLog() {
    return task.getHistory().stream().skip(1).map(status -> status.getPhase() + " " + status.getStatus())
        .collect(Collectors.toList());
  }

  @Test
  void makesOnePlanForAllMembersAndExecutesNoWrite() {
    bridge.rollouts.add(frames(RECORDED, SUCCESS));
    operate(this::deploy);
    assertEquals(Map.of("", "apply config-v7; apply web"), plans(0));
    assertEquals(List.of(": get versions"), executed());
    assertEquals("FakeOperation", bridge.requests.get(0).at("/planning/operation").asText());
    Map.of("account", "fleet", "operation", "FakeOperation", "task", task.getId(), "user", "ann",
        "execution", "execution-1", "application", "shop")
        .forEach((field, want) -> assertEquals(List.of(want), fieldOfRollouts(field)));
    assertEquals("shop", bridge.requests.get(0).path("application").asText());
    assertEquals(32, fieldOfRollouts("id").get(0).length());
  }

  @Test
  void plansEachMemberAndSendsSharedReadsOnce() {
    bridge.rollouts.addAll(List.of(frames(PLAN_ALL_MEMBERS), frames(RECORDED, SUCCESS)));
    operate(this::deployWithSourceCapacity);
    assertEquals(Map.of(), plans(0));
    assertEquals(Map.of("a", "apply web-v7 x1", "b", "apply web-v7 x2", "c", "apply web-v7 x2"), plans(1));
    assertEquals(2, rollouts().get(1).get("commands").size());
    assertEquals(List.of(": get replicas", ": get versions", "a: get replicas", "b: get replicas", "c: get replicas"),
        executed());
    bridge.requests.forEach(request -> assertEquals("ann", request.path("user").asText(), request.toString()));
  }

  @Test
  void plansEachMemberEvenIfTheOperationIgnoresTheFailedRead() {
    bridge.rollouts.addAll(List.of(frames(PLAN_ALL_MEMBERS), frames(SUCCESS)));
    operate(() -> {
      String count = executor.runJob(new JobRequest(List.of("agent://fleet", "get", "replicas"))).getOutput();
      return kubectl("scale x" + count, "");
    });
    assertEquals(Map.of(), plans(0));
    assertEquals(Map.of("a", "scale x1", "b", "scale x2", "c", "scale x2"), plans(1));
  }

  private static Checkpoint deleteSecondNewest() {
    Checkpoint checkpoint = new Checkpoint();
    checkpoint.operation = "deleteManifest";
    checkpoint.input = Map.of("criteria", "second_newest", "manifestName", "replicaSet web-1", "app", "shop",
        "cluster", "replicaSet web", "location", "n");
    return checkpoint;
  }

  @Test
  void keepsEachMembersTargetAfterAResume() throws IOException {
    String targets = "{'plan':{'members':['a','b','c'],'wave':1,'resolution':'opaque','targets':{"
        + "'a':{'manifestName':'replicaSet web-1'},'b':{'manifestName':'replicaSet web-0'},'c':{}}}}";
    String result = "{'result':{'member':'b','outputs':[{'stdout':'" + base64("deleted") + "'}]}}";
    bridge.rollouts.addAll(List.of(frames(targets), frames(result), frames(PLAN_ALL_MEMBERS), frames(result)));
    Checkpoint checkpoint = deleteSecondNewest();
    assertEquals("deleted", newOperation(this::deploy, checkpoint).operate(List.of()));
    assertEquals("deleted", newOperation(this::deploy, Checkpoint.decode(checkpoint.encode())).resume("id", 0, true));
    Map<String, String> want = Map.of("a", "delete replicaSet web-1", "b", "delete replicaSet web-0", "c", "");
    assertEquals(List.of(want, want), List.of(plans(1), plans(3)));
    assertEquals("second_newest", rollouts().get(0).at("/dynamicTarget/criteria").asText());
    assertEquals("opaque", rollouts().get(3).at("/dynamicTarget/resolution").asText());
    assertThrows(IOException.class, () -> BridgeClient.JSON.readValue(
        new GZIPInputStream(new ByteArrayInputStream(checkpoint.encode())), Checkpoint.class), "as in 0.4.0");
  }

  @Test
  void reportsOnlyTheFirstReadAsAMissingTarget() {
    for (String missing : List.of("replicaSet", "service")) {
      OperationRun run = new OperationRun("fleet", arguments -> arguments.contains(missing)
          ? new CommandResult("", "Error from server (NotFound)", false) : new CommandResult("", "", true), List.of());
      run.run(() -> kubectl("get replicaSet", "") + kubectl("get service", ""), task);
      assertEquals("replicaSet".equals(missing), run.targetNotFound);
    }
  }

  @Test
  void returnsAFailedJobOnlyIfItsStatusWillFailTheStage() {
    BiFunction<Object, Boolean, Object> runJob = (waits, failsJobStatus) -> {
      Checkpoint checkpoint = new Checkpoint();
      checkpoint.input = Map.of("waitForCompletion", waits);
      bridge.rollouts.add(frames("{'result':{'error':'stopped','failsJobStatus':" + failsJobStatus + "}}"));
      return newOperation(() -> kubectl("apply", "job"), checkpoint).operate(List.of());
    };
    assertEquals("job", runJob.apply(true, true));
    assertThrows(IllegalStateException.class, () -> runJob.apply(true, false));
    assertThrows(IllegalStateException.class, () -> runJob.apply(false, true));
    assertThrows(IllegalStateException.class, () -> runJob.apply("False", true));
  }

  @Test
  void replansOnlyTheRequestedMembers() {
    bridge.rollouts.addAll(List.of(frames(PLAN_ALL_MEMBERS), (request, out) -> {
      replicas.replaceAll((member, count) -> "9");
      frames(RECORDED, "{'plan':{'members':['b','c'],'wave':2}}").write(request, out);
    }, frames(SUCCESS)));
    assertEquals("web-v7 x1", operate(this::deployWithSourceCapacity), "the replay must use the reads of the plan");
    assertEquals(Map.of("a", "apply web-v7 x1", "b", "apply web-v7 x9", "c", "apply web-v7 x9"), plans(2));
    assertEquals(List.of("", "1", "2"), fieldOfRollouts("plannedWave"));
    assertEquals(List.of("false", "false", "true"), fieldOfRollouts("recorded"));
    assertEquals(1, Set.copyOf(fieldOfRollouts("id")).size());
    assertEquals(1, executed().stream().filter(read -> read.endsWith("versions")).count());
  }

  @Test
  void resumesWithTheSamePlansVersionsAndUser() throws IOException {
    Checkpoint first = new Checkpoint();
    first.group = "fleet";
    first.headers = RequestContext.headers();
    replicas.remove("c");
    bridge.rollouts.addAll(List.of(frames(PLAN_ALL_MEMBERS), frames(SUCCESS)));
    newOperation(this::deployWithSourceCapacity, first).operate(List.of());
    JsonNode saved = bridge.savedTasks.get(bridge.savedTasks.size() - 1);
    Map<String, String> planned = plans(1);

    MDC.clear();
    bridge.requests.clear();
    replicas.replaceAll((member, count) -> "9");
    bridge.rollouts.addAll(List.of(frames("{'plan':{'members':['b'],'wave':2}}"),
        frames("{'result':{'member':'a','outputs':[{'stdout':'" + base64("live") + "'}]}}")));
    assertEquals("live", new ResumedOperation(client, new TaskLease(client, "next"), saved, 0, "fleet"::equals,
        checkpoint -> newOperation(this::deployWithSourceCapacity, checkpoint)).operate(List.of()));
    assertEquals(planned, plans(0));
    assertEquals("apply web-v7 x9", plans(1).get("b"));
    assertEquals(List.of("b: get replicas"), executed());
    assertEquals(List.of("ann", "ann"), fieldOfRollouts("user"));
    assertEquals(Set.of(saved.get("rollout").asText()), Set.copyOf(fieldOfRollouts("id")));
  }

  @Test
  void returnsTheResultForTheRealOutputs() {
    bridge.rollouts.add(frames("{'result':{'member':'b','outputs':[{'stdout':'" + base64("live config") + "'},"
        + "{'stdout':'" + base64("live web") + "','stderr':'" + base64("Warning: deprecated\n") + "'}]}}"));
    assertEquals("live config, live web", operate(this::deploy));
    assertTrue(taskLog().contains("FAIRLEAD_WARNING Warning: deprecated"), taskLog().toString());
  }

  @Test
  void replaysADeployWithTheReadsOfTheFirstPlan() {
    bridge.rollouts.addAll(List.of(frames(PLAN_ALL_MEMBERS),
        frames("{'result':{'member':'b','outputs':[{'stdout':'" + base64("live") + "'}]}}")));
    assertEquals("1 live", operate(() -> kubectl("get replicas", "") + " " + kubectl("apply", "web")));
  }

  @Test
  void keepsPlanningOutOfTheTaskLog() {
    bridge.rollouts.add(frames("{'log':'wave 1 of 2'}", SUCCESS));
    operate(this::deploy);
    assertEquals(List.of("FAIRLEAD_ROLLOUT group fleet: planning FakeOperation", "FAIRLEAD_ROLLOUT wave 1 of 2",
        "DEPLOY deploying v7"), taskLog());
    assertSame(task, TaskRepository.threadLocalTask.get());
    assertNull(OperationRun.currentFor("fleet"));
  }

  @Test
  void failsWithTheErrorOfTheRolloutAndDoesNotReplay() {
    bridge.rollouts.add(frames(RECORDED, "{'result':{'error':'a is unhealthy'}}"));
    assertEquals("a is unhealthy", failureOf(this::deploy));
    assertFalse(taskLog().contains("DEPLOY deploying v7"));
  }

  @Test
  void keepsTextFromAClusterLiteral() {
    bridge.rollouts.add(frames(RECORDED, "{'log':'a: ${trigger.user}'}",
        "{'result':{'error':'stopped:\\n  a: <b>${trigger.user}</b>'}}"));
    assertEquals("stopped:  \n`a: <b>$ {trigger.user}</b>`", failureOf(this::deploy));
    TaskWarnings.addToTaskLog("Warning: ${1+1}\n");
    assertTrue(taskLog().containsAll(
        List.of("FAIRLEAD_ROLLOUT a: $ {trigger.user}", "FAIRLEAD_ROLLOUT Warning: $ {1+1}")), taskLog().toString());
  }

  @Test
  void startsNoRolloutWithoutWritesOrAfterAFailureForAllMembers() {
    assertEquals("v7", operate(() -> kubectl("get versions", "")));
    assertEquals("invalid", failureOf(() -> {
      kubectl("apply", "config");
      throw new IllegalStateException("invalid");
    }));
    assertEquals(List.of(), rollouts());
    assertNull(OperationRun.currentFor("fleet"));
  }

  @Test
  void executesCommandsOfOtherAccounts() {
    operate(() -> executor.runJob(new JobRequest(List.of("agent://other", "get", "pod"))));
    assertEquals("other", bridge.requests.get(0).get("account").asText());
    assertFalse(bridge.requests.get(0).has("planning"));
  }

  @Test
  void reportsAMemberThatCannotBePlannedWithoutItsWrites() {
    replicas.remove("c");
    bridge.rollouts.addAll(List.of(frames(PLAN_ALL_MEMBERS), frames(SUCCESS)));
    operate(() -> {
      kubectl("apply", "config");
      if (kubectl("get replicas", "").equals("2")) {
        throw new IllegalArgumentException("too many");
      }
      return null;
    });
    assertEquals(Map.of("a", "apply config", "b", "error: too many", "c", "disconnected: not connected"), plans(1));
  }

  /** The bridge treats a plan with an empty error as a plan with nothing to do. */
  @Test
  void reportsAnExceptionWithABlankMessageAsAnError() {
    bridge.rollouts.addAll(List.of(frames(PLAN_ALL_MEMBERS), frames("{'result':{'error':'failed'}}")));
    failureOf(() -> {
      throw new IllegalArgumentException(kubectl("get replicas", "").equals("1") ? " " : null);
    });
    assertEquals(Set.of("error: java.lang.IllegalArgumentException"), Set.copyOf(plans(1).values()));
  }

  @Test
  void resumesABrokenStreamWithTheSameIdAndWithoutPlannedWave() {
    bridge.rollouts.addAll(List.of(frames(PLAN_ALL_MEMBERS), frames(RECORDED), FakeBridge.error("unavailable"),
        FakeBridge.error("unauthenticated"), frames(SUCCESS)));
    operate(this::deployWithSourceCapacity);
    assertEquals(1, Set.copyOf(fieldOfRollouts("id")).size());
    assertEquals(List.of("", "1", "", "", ""), fieldOfRollouts("plannedWave"));
    assertEquals(List.of("false", "false", "true", "true", "true"), fieldOfRollouts("recorded"));
    assertEquals(plans(1), plans(4));
    assertEquals(1, taskLog().stream().filter(line -> line.contains("waiting for the bridge")).count());
  }

  @Test
  void sendsTheRolesWithEveryRequestAndResumesWhenTheyChange() {
    FakeFiat fiat = new FakeFiat();
    fiat.roles.put("ann", "ops");
    fiat.connect(userAccess);
    bridge.rollouts.addAll(List.of((request, out) -> {
      fiat.roles.put("ann", "dev");
      frames(RECORDED, SUCCESS).write(request, out);
    }, frames("{'result':{'error':'denied'}}")));
    kubectl("get secret", "");
    assertEquals("denied", failureOf(this::deploy));
    assertEquals(List.of("ops", "ops", "ops", "dev"),
        bridge.requests.stream().map(request -> words(request.at("/access/roles"))).collect(Collectors.toList()));
  }

  @Test
  void logsThatItWaitsForFiat() {
    FakeFiat fiat = new FakeFiat();
    fiat.roles.put("ann", "ops");
    fiat.connect(userAccess);
    bridge.rollouts.addAll(List.of((request, out) -> {
      fiat.roles.clear();
      frames(RECORDED, SUCCESS).write(request, out);
    }, FakeBridge.error("unavailable"), frames("{'result':{'error':'aborted'}}")));
    kubectl("get secret", "");
    assertEquals("aborted", failureOf(this::deploy));
    assertEquals(
        List.of("FAIRLEAD_ROLLOUT group fleet: waiting for Fiat: the user's permissions must be checked again"),
        taskLog().stream().filter(line -> line.contains("waiting")).collect(Collectors.toList()));
  }

  @Test
  void failsWithoutRetryIfTheBridgeRejectsTheRollout() {
    bridge.rollouts.addAll(List.of(FakeBridge.error("unavailable"), FakeBridge.error("unimplemented")));
    assertEquals("group fleet: the bridge rejected the request: no (unimplemented); the rollout was not started",
        failureOf(this::deploy));
    assertEquals(2, rollouts().size());
  }

  /** The frame that confirms the journal entry may have been lost with the stream. */
  @Test
  void doesNotReportThatNothingChangedAfterABrokenStream() {
    bridge.rollouts.addAll(List.of(frames("{}"), FakeBridge.error("unauthenticated")));
    String failure = failureOf(this::deploy);
    assertTrue(failure.endsWith("some clusters may have been changed, see \"fairlead group show fleet\""), failure);
  }

  @Test
  void failsWithoutRetryIfTheBridgeRejectsARead() {
    bridge.status = 401;
    String failure = failureOf(this::deploy);
    assertTrue(failure.contains("HTTP 401") && failure.endsWith("; the rollout was not started"), failure);
    assertEquals(1, bridge.requests.size());
  }

  @Test
  void sendsNoPlanThatDependsOnAFailedRead() {
    bridge.rollouts.add((request, out) -> {
      bridge.execute = FakeBridge.error("unauthenticated");
      frames(PLAN_ALL_MEMBERS).write(request, out);
    });
    String failure = failureOf(() -> {
      executor.runJob(new JobRequest(List.of("agent://fleet", "get", "replicas")));
      return kubectl("apply", "web");
    });
    assertTrue(failure.contains("unauthenticated") && failure.endsWith("; the rollout was not started"), failure);
    assertEquals(1, rollouts().size());
    assertEquals(List.of(": get replicas", "a: get replicas"), executed());
  }

  @Test
  void retriesAReadWhileTheBridgeIsUnavailableOrBusy() {
    List<FakeBridge.Responder> responders = List.of(FakeBridge.error("unavailable"),
        FakeBridge.error("resource_exhausted"),
        frames("{}"), this::respondToRead);
    AtomicInteger calls = new AtomicInteger();
    bridge.execute = (request, out) -> responders.get(calls.getAndIncrement()).write(request, out);
    assertEquals("v7", operate(() -> kubectl("get versions", "")));
  }
}
