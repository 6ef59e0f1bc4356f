package io.fairlead.clouddriver.core.commands;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.clouddriver.data.task.InMemoryTaskRepository;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutionException;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import com.netflix.spinnaker.clouddriver.jobs.local.ReaderConsumer;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BiPredicate;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

class AgentJobExecutorTest {
  @TempDir Path dir;
  FakeBridge bridge;
  AgentJobExecutor executor;

  static final JobResult<String> LOCAL_RESULT = JobResult.<String>builder().result(JobResult.Result.SUCCESS)
      .output("stock").error("").build();

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    JobExecutor local = new JobExecutor() {
      @Override
      public JobResult<String> runJob(JobRequest request) {
        return LOCAL_RESULT;
      }

      @Override
      public <T> JobResult<T> runJob(JobRequest request, ReaderConsumer<T> consumer) {
        throw new IllegalStateException("stock");
      }
    };
    executor = new AgentJobExecutor(local, new BridgeClient(bridge.settings()), Duration.ofSeconds(20),
        BridgeClient.IDLE_TIMEOUT);
  }

  @AfterEach
  void stop() {
    bridge.close();
  }

  static JobRequest request(String... command) {
    return new JobRequest(List.of(command));
  }

  JobResult<List<String>> runForLines(String... command) {
    return executor.runJob(request(command), reader -> reader.lines().collect(Collectors.toList()));
  }

  @Test
  void delegatesOtherCommands() {
    assertSame(LOCAL_RESULT, executor.runJob(request("kubectl", "get", "pod")));
  }

  @Test
  void returnsFailureIfProgramCannotStart() {
    RuntimeException[] thrown = {new JobExecutionException("Error executing job",
        new IOException("Cannot run program \"/nonexistent/kubectl\": error=2, No such file or directory"))};
    JobExecutor local = new JobExecutor() {
      @Override
      public JobResult<String> runJob(JobRequest request) {
        throw thrown[0];
      }

      @Override
      public <T> JobResult<T> runJob(JobRequest request, ReaderConsumer<T> consumer) {
        throw thrown[0];
      }
    };
    executor = new AgentJobExecutor(local, new BridgeClient(bridge.settings()), Duration.ofSeconds(20),
        BridgeClient.IDLE_TIMEOUT);
    JobResult<String> text = executor.runJob(request("/nonexistent/kubectl", "get", "namespace"));
    assertEquals(JobResult.Result.FAILURE, text.getResult());
    assertEquals("", text.getOutput());
    assertTrue(text.getError().contains("Cannot run program \"/nonexistent/kubectl\""), text.getError());
    JobResult<List<String>> list = runForLines("/nonexistent/kubectl", "get", "namespace");
    assertEquals(List.of(), list.getOutput());
    assertFalse(list.isKilled());
    thrown[0] = new JobExecutionException("Error executing job", new IOException("broken pipe"));
    assertSame(thrown[0], assertThrows(JobExecutionException.class, () -> executor.runJob(request("kubectl"))));
  }

  @Test
  void sendsCommandWithStdinAndReturnsFullOutput() {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stdout", "{\"a\":");
      FakeBridge.frame(out, "stderr", "Warning: careful\n");
      FakeBridge.frame(out, "stdout", "\"ä\"}");
      FakeBridge.exit(out, "{}");
    };
    JobRequest request = new JobRequest(List.of("agent://prod", "apply", "-o", "json", "-f", "-"),
        new ByteArrayInputStream("kind: Ä".getBytes(StandardCharsets.UTF_8)));
    JobResult<String> result = executor.runJob(request);
    assertEquals(JobResult.Result.SUCCESS, result.getResult());
    assertEquals("{\"a\":\"ä\"}", result.getOutput());
    assertEquals("Warning: careful\n", result.getError());
    assertFalse(result.isKilled());
    assertEquals(Map.of("account", "prod", "arguments", List.of("apply", "-o", "json", "-f", "-"), "stdin",
        "a2luZDogw4Q=", "timeoutMs", 20000, "access", Map.of()),
        BridgeClient.JSON.convertValue(bridge.requests.get(0), Map.class));
    assertEquals("Bearer the secret", bridge.secrets.get(0));
    executor.runJob(request); // Spinnaker 1.28 and 1.29 reuse the request for retries.
    assertEquals(bridge.requests.get(0), bridge.requests.get(1));
  }

  @Test
  void removesOnlyTheFlagsOfTheUnusableKubeconfig() {
    bridge.execute = (request, out) -> FakeBridge.exit(out, "{}");
    String context = "--context=fairlead-agent-account";
    executor.runJob(request("agent://a", "-v", "9", "--kubeconfig=/state/unusable-kubeconfig.yaml", context, "apply"));
    executor.runJob(request("agent://a", context, "--kubeconfig=/dev/null", "apply"));
    executor.runJob(request("agent://a", "--kubeconfig=/other", "--context=other", "apply"));
    assertEquals(
        List.of("[\"-v\",\"9\",\"apply\"]", "[\"apply\"]", "[\"--kubeconfig=/other\",\"--context=other\",\"apply\"]"),
        bridge.requests.stream().map(request -> request.get("arguments").toString()).collect(Collectors.toList()));
  }

  @Test
  void resumesCommandAfterBrokenStream() {
    bridge.execute = (request, out) -> {
      if (request.path("resume").asText().isEmpty()) {
        FakeBridge.envelope(out, 0, "{}");
        FakeBridge.envelope(out, 0, "{\"resume\":\"r1\"}");
        return; // Break the stream.
      }
      if (bridge.requests.size() == 2) {
        FakeBridge.envelope(out, 2, "{\"error\":{\"code\":\"unavailable\",\"message\":\"starting\"}}");
        return;
      }
      FakeBridge.frame(out, "stdout", "done");
      FakeBridge.exit(out, "{}");
    };
    JobResult<String> result = executor.runJob(request("agent://group", "apply"));
    assertEquals("done", result.getOutput(), result.getError());
    assertEquals(JobResult.Result.SUCCESS, result.getResult());
    assertEquals(List.of("", "r1", "r1"), bridge.requests.stream().map(r -> r.path("resume").asText())
        .collect(Collectors.toList()));
    assertEquals(bridge.requests.get(0).get("arguments"), bridge.requests.get(2).get("arguments"));
    assertTrue(bridge.requests.get(2).get("timeoutMs").asLong() < 20000);
  }

  @Test
  void doesNotResumeAfterOutputWasRead() {
    bridge.execute = (request, out) -> {
      FakeBridge.envelope(out, 0, "{\"resume\":\"r1\"}");
      FakeBridge.frame(out, "stdout", "half");
    };
    JobResult<String> result = executor.runJob(request("agent://group", "apply"));
    assertEquals(JobResult.Result.FAILURE, result.getResult());
    assertFalse(result.isKilled());
    assertEquals(1, bridge.requests.size());
  }

  @Test
  void reusesConnection() {
    bridge.execute = (request, out) -> {
      FakeBridge.envelope(out, 0, "{\"exit\":{}}");
      Thread.sleep(100);
      FakeBridge.envelope(out, 2, "{}");
    };
    executor.runJob(request("agent://a", "apply"));
    executor.runJob(request("agent://a", "apply"));
    assertEquals(bridge.callers.get(0), bridge.callers.get(1));
  }

  @Test
  void streamsOutputToConsumer() throws Exception {
    CountDownLatch firstRead = new CountDownLatch(1);
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stdout", "one\n");
      assertTrue(firstRead.await(10, TimeUnit.SECONDS), "the first line was not read before the second was sent");
      FakeBridge.frame(out, "stdout", "two\n");
      FakeBridge.exit(out, "{}");
    };
    JobResult<List<String>> result = executor.runJob(request("agent://a", "get", "pod"), reader -> {
      List<String> all = new ArrayList<>();
      all.add(reader.readLine());
      firstRead.countDown();
      all.add(reader.readLine());
      return all;
    });
    assertEquals(List.of("one", "two"), result.getOutput());
  }

  @Test
  void addsWarningsOfSuccessfulWriteToTaskLog() {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stderr", "Warning: applied server-side\nno warning\nWarning: "
          + "long ".repeat(1000) + "\n");
      FakeBridge.exit(out, "{}");
    };
    Task task = new InMemoryTaskRepository().create("DEPLOY", "begins");
    TaskRepository.threadLocalTask.set(task);
    try {
      executor.runJob(request("agent://a", "get", "pod"));
      assertEquals(1, task.getHistory().size(), "a read has no warnings for people");
      executor.runJob(request("agent://a", "apply", "-f", "-"));
    } finally {
      TaskRepository.threadLocalTask.remove();
    }
    List<String> taskLog = task.getHistory().stream().map(status -> status.getPhase() + ": " + status.getStatus())
        .collect(Collectors.toList());
    assertEquals(3, taskLog.size(), taskLog.toString());
    assertEquals("DEPLOY: Warning: applied server-side", taskLog.get(1));
    assertTrue(taskLog.get(2).length() < 1100, "a warning is cut");
    executor.runJob(request("agent://a", "apply", "-f", "-")); // Without a task.
  }

  @Test
  void succeedsIfTaskLogIsUnavailable() {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stderr", "Warning: applied server-side\n");
      FakeBridge.exit(out, "{}");
    };
    TaskRepository.threadLocalTask.set((Task) Proxy.newProxyInstance(Task.class.getClassLoader(), new Class<?>[] {Task.class}, (proxy, method, arguments) -> {
      throw new IllegalStateException("the database is away");
    }));
    try {
      assertEquals(JobResult.Result.SUCCESS, executor.runJob(request("agent://a", "apply", "-f", "-")).getResult());
    } finally {
      TaskRepository.threadLocalTask.remove();
    }
  }

  @Test
  void bypassesJvmProxyForSidecarBridge() throws IOException {
    bridge.execute = (request, out) -> FakeBridge.exit(out, "{}");
    ProxySelector before = ProxySelector.getDefault();
    InetSocketAddress closed;
    try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      closed = new InetSocketAddress(InetAddress.getLoopbackAddress(), socket.getLocalPort());
    }
    try {
      ProxySelector.setDefault(ProxySelector.of(closed));
      executor = new AgentJobExecutor(null, new BridgeClient(bridge.settings()), Duration.ofSeconds(20),
          BridgeClient.IDLE_TIMEOUT);
      JobResult<String> result = executor.runJob(request("agent://a", "get", "pod"));
      assertEquals(JobResult.Result.SUCCESS, result.getResult(), result.getError());
    } finally {
      ProxySelector.setDefault(before);
    }
  }

  @Test
  void allowsConsumerToCloseEarly() {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stdout", "{}\n");
      FakeBridge.frame(out, "stdout", "more\n");
      FakeBridge.frame(out, "stderr", "said at the end");
      FakeBridge.exit(out, "{}");
    };
    JobResult<String> result = executor.runJob(request("agent://a", "get", "pod"), reader -> {
      try (reader) {
        return reader.readLine();
      }
    });
    assertEquals(JobResult.Result.SUCCESS, result.getResult());
    assertEquals("{}", result.getOutput());
    assertEquals("said at the end", result.getError());
  }

  @Test
  void waitsForExitAfterConsumerCloses() {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stdout", "one\ntwo\n");
      Thread.sleep(200);
      FakeBridge.frame(out, "stderr", "Warning: late\n");
      FakeBridge.exit(out, "{}");
    };
    JobResult<String> result = executor.runJob(request("agent://a", "get", "pod"), reader -> {
      try (reader) {
        return reader.readLine();
      }
    });
    assertEquals(JobResult.Result.SUCCESS, result.getResult(), result.getError());
    assertEquals("one", result.getOutput());
    assertEquals("Warning: late\n", result.getError());
  }

  @Test
  void returnsLargeOutput() {
    String line = "x".repeat(60_000) + "\n";
    bridge.execute = (request, out) -> {
      for (int i = 0; i < 300; i++) {
        FakeBridge.frame(out, "stdout", line);
      }
      FakeBridge.exit(out, "{}");
    };
    assertEquals(300L * line.length(), executor.runJob(request("agent://a", "get", "pod")).getOutput().length());
  }

  @Test
  void returnsErrorTextAndCallsConsumerOnFailure() {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stderr", "Error from server (NotFound): pods \"x\" not found\n");
      FakeBridge.exit(out, "{\"code\":1}");
    };
    JobResult<List<String>> result = runForLines("agent://a", "-o", "json", "get", "pod", "x");
    assertEquals(JobResult.Result.FAILURE, result.getResult());
    assertEquals(List.of(), result.getOutput());
    assertEquals("Error from server (NotFound): pods \"x\" not found\n", result.getError());
    assertFalse(result.isKilled());
  }

  @Test
  void propagatesKilledFlag() {
    bridge.execute = (request, out) -> FakeBridge.exit(out, "{\"code\":1,\"killed\":true}");
    assertTrue(runForLines("agent://a", "scale", "pod/x").isKilled());
  }

  @Test
  void throwsIfDeleteWasNotStarted() {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stderr", "error: its agent is away; nothing was changed\n");
      FakeBridge.exit(out, "{\"code\":1,\"killed\":true}");
    };
    JobExecutionException e = assertThrows(JobExecutionException.class,
        () -> executor.runJob(request("agent://a", "--namespace=x", "delete", "job/x")));
    assertEquals("error: its agent is away; nothing was changed", e.getMessage());
    bridge.execute = (request, out) -> FakeBridge.exit(out, "{\"code\":1}");
    assertEquals(JobResult.Result.FAILURE, runForLines("agent://a", "delete", "job/x").getResult());
    bridge.stop();
    assertThrows(JobExecutionException.class, () -> executor.runJob(request("agent://a", "delete", "job/x")));
  }

  @Test
  void reportsNotStartedIfBridgeIsUnavailable() {
    bridge.stop();
    JobResult<List<String>> result = runForLines("agent://a", "scale", "pod/x");
    assertEquals(JobResult.Result.FAILURE, result.getResult());
    assertEquals(List.of(), result.getOutput());
    assertTrue(result.isKilled());
    assertTrue(result.getError().startsWith("error: account \"a\": the bridge at http://127.0.0.1"), result.getError());
    assertTrue(result.getError().endsWith("; the command was not started\n"), result.getError());
  }

  @Test
  void keepsNamespacesWhileBridgeIsDown() {
    Function<String, JobResult<String>> list = name -> executor.runJob(request("agent://" + name, "get", "namespace"));
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stdout", "{\"items\":[{\"metadata\":{\"name\":\"shop\"}}]}");
      FakeBridge.exit(out, "{}");
    };
    List.of("kept", "removed").forEach(list::apply);
    bridge.execute = (request, out) -> FakeBridge.exit(out, "{\"code\":1}");
    assertEquals(JobResult.Result.FAILURE, list.apply("removed").getResult());
    bridge.stop();
    assertTrue(list.apply("kept").getOutput().contains("\"name\":\"shop\""));
    assertEquals(JobResult.Result.FAILURE, list.apply("removed").getResult());
  }

  @Test
  void doesNotRetryNamespaceList() {
    bridge.execute = (request, out) -> FakeBridge.exit(out, "{\"code\":1,\"killed\":true}");
    assertFalse(runForLines("agent://a", "-o", "json", "get", "namespace").isKilled());
    bridge.stop();
    assertFalse(runForLines("agent://a", "-o", "json", "get", "namespace").isKilled());
    assertTrue(runForLines("agent://a", "-o", "json", "get", "namespace", "x").isKilled());
  }

  @Test
  void reportsPathOfMissingSecret() throws IOException {
    Files.delete(dir.resolve("secret"));
    JobResult<String> result = executor.runJob(request("agent://a", "scale", "pod/x"));
    assertTrue(result.isKilled());
    assertTrue(result.getError().contains(dir.resolve("secret").toString()), result.getError());
  }

  @Test
  void reportsRejectedCallAsNotStarted() {
    bridge.execute = (request, out) ->
        FakeBridge.envelope(out, 2, "{\"error\":{\"code\":\"unauthenticated\",\"message\":\"wrong secret\"}}");
    JobResult<String> result = executor.runJob(request("agent://a", "apply"));
    assertTrue(result.isKilled());
    assertEquals(
        "error: account \"a\": the bridge rejected the request: wrong secret (unauthenticated); the command was not started\n", result.getError());
    bridge.status = 403;
    assertTrue(executor.runJob(request("agent://a", "apply")).isKilled());
  }

  @Test
  void reportsMessageOfHttpError() {
    bridge.status = 403;
    for (String[] bodyAndText : new String[][] {
        {"{\"code\":\"permission_denied\",\"message\":\"not \\\"a\\\"\"}", "not \"a\""},
        {"{\"proxy\":1}", "{\"proxy\":1}"}, {"<p>denied</p>", "<p>denied</p>"}, {"", ""}}) {
      bridge.errorBody = bodyAndText[0];
      String error = executor.runJob(request("agent://a", "apply")).getError();
      assertTrue(error.contains("rejected the request: " + bodyAndText[1] + " (HTTP 403)"), error);
    }
  }

  @Test
  void retriesOnlyReadsAfterBrokenStream() {
    bridge.execute = (request, out) -> FakeBridge.frame(out, "stdout", "half");
    JobResult<String> read = executor.runJob(request("agent://a", "--namespace=x", "-o", "json", "get", "pod"));
    assertEquals(JobResult.Result.FAILURE, read.getResult());
    assertTrue(read.isKilled());
    assertEquals("", read.getOutput());
    JobResult<String> mutation =
        executor.runJob(request("agent://a", "--namespace=get", "-v", "9", "delete", "pod/get"));
    assertFalse(mutation.isKilled());
    assertTrue(mutation.getError().contains("the cluster may have been changed"), mutation.getError());
  }

  @Test
  void doesNotRetryWriteThatFailsAfterOutput() {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stdout", "half");
      FakeBridge.envelope(out, 2, "{\"error\":{\"code\":\"internal\",\"message\":\"oh\"}}");
    };
    assertFalse(executor.runJob(request("agent://a", "apply")).isKilled());
  }

  @Test
  @Timeout(120)
  void timesOutIfBridgeDoesNotRespond() {
    bridge.execute = (request, out) -> new CountDownLatch(1).await();
    JobResult<String> result = retryWithLongerTimeout(
        // The executor adds a grace period of 30 seconds to the command's timeout.
        timeout -> apply(timeout.minusSeconds(30), Duration.ofHours(1)),
        (timeout, r) -> r.getError().contains("no data received") || r.getError().contains("did not respond within"));
    assertEquals(JobResult.Result.FAILURE, result.getResult());
    assertFalse(result.isKilled());
  }

  @Test
  @Timeout(300)
  void timesOutOnlyWhenHeartbeatsStop() throws Exception {
    // With this command timeout, only the idle timeout can end a command.
    Duration commandTimeout = Duration.ofHours(1);
    retryWithLongerTimeout(idleTimeout -> {
      // Heartbeats keep the command alive for longer than the idle timeout.
      bridge.execute = (request, out) -> {
        for (int i = 0; i < 15; i++) {
          FakeBridge.envelope(out, 0, "{}");
          Thread.sleep(idleTimeout.toMillis() / 10);
        }
        FakeBridge.exit(out, "{}");
      };
      return apply(commandTimeout, idleTimeout);
    }, (idleTimeout, result) -> result.getResult() == JobResult.Result.SUCCESS);

    bridge.execute = (request, out) -> {
      FakeBridge.envelope(out, 0, "{}");
      new CountDownLatch(1).await();
    };
    assertUnknownAfterIdleTimeout(commandTimeout, "no data received from the bridge for");
    bridge.stop();
    int port = URI.create(bridge.settings().bridge).getPort();
    try (ServerSocket unresponsive = new ServerSocket(port, 0, InetAddress.getLoopbackAddress())) {
      assertUnknownAfterIdleTimeout(commandTimeout, unresponsive.getLocalPort() + " did not respond within");
    }
  }

  /** Asserts that the idle timeout ends a command with an unknown outcome, and that the error includes the timeout. */
  private void assertUnknownAfterIdleTimeout(Duration commandTimeout, String reason) {
    JobResult<String> result = retryWithLongerTimeout(
        idleTimeout -> apply(commandTimeout, idleTimeout),
        (idleTimeout, r) -> r.getError().contains(reason + " " + idleTimeout.toSeconds() + "s"));
    assertFalse(result.isKilled());
    assertTrue(result.getError().contains("the cluster may have been changed"), result.getError());
  }

  private JobResult<String> apply(Duration commandTimeout, Duration idleTimeout) {
    return new AgentJobExecutor(null, new BridgeClient(bridge.settings()), commandTimeout, idleTimeout)
        .runJob(request("agent://a", "apply"));
  }

  /**
   * Runs a command with a short timeout and doubles the timeout until the result is the expected one. On a slow machine
   * a short timeout can expire before the command reaches the step under test. A wrong result fails with every timeout.
   */
  private static JobResult<String> retryWithLongerTimeout(
      Function<Duration, JobResult<String>> command, BiPredicate<Duration, JobResult<String>> expected) {
    for (Duration timeout = Duration.ofMillis(250); ; timeout = timeout.multipliedBy(2)) {
      JobResult<String> result = command.apply(timeout);
      if (expected.test(timeout, result)) {
        return result;
      }
      assertTrue(timeout.toSeconds() < 16, "unexpected result with every timeout: " + result.getError());
    }
  }

  @Test
  void returnsFailureForUnparsableOutput() {
    bridge.execute = (request, out) -> {
      FakeBridge.frame(out, "stdout", "no json");
      FakeBridge.exit(out, "{}");
    };
    JobResult<String> result = executor.runJob(request("agent://a", "get", "pod"), reader -> {
      String text = reader.readLine();
      if (text != null) {
        throw new IllegalStateException("not JSON: " + text);
      }
      return "nothing";
    });
    assertEquals(JobResult.Result.FAILURE, result.getResult());
    assertEquals("nothing", result.getOutput());
    assertTrue(result.getError().contains("not JSON: no json"), result.getError());
  }

  @Test
  void distinguishesReadsFromWrites() {
    for (String line : List.of("get pod", "-o json get pod", "--namespace=n logs p -c=c", "-n n top po",
        "--namespace=n rollout history deployment/d", "-v 9 rollout history deployment/d")) {
      assertTrue(AgentJobExecutor.isReadOnly(List.of(line.split(" "))), line);
    }
    for (String line : List.of("apply -f -", "rollout undo deployment/d", "rollout pause deployment/history",
        "scale d/x", "patch d history", "rollout", "--namespace=n", "history")) {
      assertFalse(AgentJobExecutor.isReadOnly(List.of(line.split(" "))), line);
    }
  }
}
