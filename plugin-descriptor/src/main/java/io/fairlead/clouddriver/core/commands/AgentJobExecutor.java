package io.fairlead.clouddriver.core.commands;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutionException;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import com.netflix.spinnaker.clouddriver.jobs.local.ReaderConsumer;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.base.UnusableKubeconfig;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.BridgeRetry;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.StringReader;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends the commands of agent accounts to the bridge and delegates all other commands.
 *
 * <p>Clouddriver relies on these invariants:
 *
 * <ul>
 *   <li>Output and error are never null, and the consumer is always called.
 *   <li>A failure in a cluster, an agent or the bridge is a FAILURE result with a message, not an exception. Only a
 *       delete that was not started and an incomplete poll (see {@link PollScope}) throw.
 *   <li>{@code killed}, which lets Clouddriver retry, is set only for reads and for commands that provably did not
 *       start. It is never set for a namespace list.
 * </ul>
 */
public final class AgentJobExecutor implements JobExecutor {
  private static final Logger log = LoggerFactory.getLogger(AgentJobExecutor.class);
  private static final Set<String> READ_VERBS = Set.of("get", "logs", "top", "rollout history");
  /** A test in the bridge's kubectl package compares this list with the flags that the bridge parses. */
  private static final Set<String> FLAGS_WITH_VALUE = Set.of(
      "--container", "--current-replicas", "--field-manager", "--field-selector", "--filename", "--grace-period",
      "--limit-bytes", "--namespace", "--output", "--patch", "--replicas", "--request-timeout", "--revision",
      "--selector", "--since", "--since-time", "--tail", "--to-revision", "--type", "--v", "-c", "-f", "-l", "-n",
      "-o", "-p", "-v");
  /** The bridge enforces the command timeout. After this additional time, the bridge is considered dead. */
  private static final Duration GRACE_TIMEOUT = Duration.ofSeconds(30);
  private static final int MAX_STDERR_BYTES = 1 << 20;
  /** How long to try to resume a command after losing the bridge, and the interval between attempts. */
  private static final Duration RESUME_TIMEOUT = Duration.ofMinutes(2), RESUME_INTERVAL = Duration.ofSeconds(1);

  private final JobExecutor delegate;
  private final BridgeClient bridge;
  private final Duration timeout;
  private final Duration idleTimeout;
  private final BridgeRetry taskRetry;
  private final AgentWait agentWait;
  private final NamespaceLists namespaces;
  private final Function<String, String> findWriteRejection;
  private final RequestExtension extension;

  /** Adds fields to the protocol's {@code ExecuteRequest} for each command. */
  public interface RequestExtension {
    void addTo(String account, boolean isReadOnly, Map<String, Object> request);
  }

  /**
   * {@code idleTimeout} limits the time between frames. The bridge sends an empty frame immediately, and then
   * heartbeats while a command runs.
   */
  public AgentJobExecutor(JobExecutor delegate, BridgeClient bridge, Duration timeout, Duration idleTimeout) {
    this(delegate, bridge, timeout, idleTimeout, BridgeRetry.DEFAULT, new AgentWait(0, Duration.ZERO),
        account -> null, (account, isReadOnly, request) -> {});
  }

  /**
   * {@code taskRetry} determines how long the commands of a task wait for an unavailable bridge. {@code
   * findWriteRejection} returns why no command may change an account or a group, or null.
   */
  public AgentJobExecutor(JobExecutor delegate, BridgeClient bridge, Duration timeout, Duration idleTimeout,
      BridgeRetry taskRetry, AgentWait agentWait, Function<String, String> findWriteRejection,
      RequestExtension extension) {
    this.agentWait = agentWait;
    this.findWriteRejection = findWriteRejection;
    this.extension = extension;
    this.taskRetry = taskRetry;
    this.delegate = delegate;
    this.bridge = bridge;
    this.namespaces = new NamespaceLists(bridge, System::nanoTime);
    this.timeout = timeout;
    this.idleTimeout = idleTimeout;
  }

  @Override
  public JobResult<String> runJob(JobRequest request) {
    return isAgentCommand(request) ? run(request, AgentJobExecutor::readText)
        : runLocally(AgentJobExecutor::readText, () -> delegate.runJob(request));
  }

  @Override
  public <T> JobResult<T> runJob(JobRequest request, ReaderConsumer<T> consumer) {
    return isAgentCommand(request) ? run(request, consumer)
        : runLocally(consumer, () -> delegate.runJob(request, consumer));
  }

  /**
   * Runs a command with Clouddriver's own executor. A program that cannot start becomes an ordinary failure. Otherwise
   * the exception would abort Clouddriver's startup, for all accounts, when it lists one account's namespaces.
   */
  private static <T> JobResult<T> runLocally(ReaderConsumer<T> consumer, Supplier<JobResult<T>> run) {
    try {
      return run.get();
    } catch (JobExecutionException e) {
      String reason = findStartError(e);
      if (reason == null) {
        throw e;
      }
      log.warn("Fairlead: cannot start a command for an account of the built-in Kubernetes provider: {}", reason);
      return JobResult.<T>builder().result(JobResult.Result.FAILURE).output(emptyOutput(consumer))
          .error("error: " + reason + "\n").killed(false).build();
    }
  }

  /** Returns ProcessBuilder's message if the program could not start, or null for any other failure. */
  private static String findStartError(Throwable e) {
    for (Throwable cause = e; cause != null; cause = cause.getCause()) {
      if (cause instanceof IOException && cause.getMessage() != null
          && cause.getMessage().startsWith("Cannot run program")) {
        return cause.getMessage();
      }
    }
    return null;
  }

  private static boolean isAgentCommand(JobRequest request) {
    List<String> command = request.getTokenizedCommand();
    if (command == null || command.isEmpty()) {
      return false;
    }
    return command.get(0) != null && command.get(0).startsWith(Clouddriver.AGENT_SCHEME);
  }

  private static String readText(BufferedReader reader) throws IOException {
    StringWriter all = new StringWriter();
    reader.transferTo(all);
    return all.toString();
  }

  private <T> JobResult<T> run(JobRequest request, ReaderConsumer<T> consumer) {
    if (SelfCheck.intercept(request.getTokenizedCommand())) {
      return JobResult.<T>builder().result(JobResult.Result.SUCCESS).output(emptyOutput(consumer))
          .error("No resources found").killed(false).build();
    }
    List<String> command = request.getTokenizedCommand();
    String account = command.get(0).substring(Clouddriver.AGENT_SCHEME.length());
    List<String> arguments = UnusableKubeconfig.removeFlags(command.subList(1, command.size()));
    CommandScope scope = CommandScope.current();
    if (scope.handles(account)) {
      return runInScope(scope, arguments, request, consumer);
    }
    String rejection = isReadOnly(arguments) ? null : findWriteRejection.apply(account);
    if (rejection != null) {
      String error = "error: " + rejection + "; this command was not started\n";
      return toJobResult(new CommandResult("", error, false), consumer);
    }
    // A namespace list must not look up the user, because Fiat's own request for the accounts waits for it. A poll
    // caches the namespaces, so it needs more than their names.
    if (isNamespaceList(arguments) && !PollScope.isActive()) {
      return toJobResult(namespaces.list(account, () -> runRead(account, buildRequest(account, arguments))), consumer);
    }
    return runOnBridge(account, arguments, request, consumer);
  }

  private <T> JobResult<T> runOnBridge(String account, List<String> arguments, JobRequest request,
      ReaderConsumer<T> consumer) {
    boolean readOnly = isReadOnly(arguments);
    Attempts<T> attempts = new Attempts<>(account, arguments, request, consumer);
    attempts.run();
    Command command = attempts.last;
    T output = attempts.output;
    CommandScope.current().recordExit(account, arguments, command.exit, command.rejected);
    boolean success = command.succeeded();
    if (output == null) {
      output = emptyOutput(consumer);
    }
    if (PollScope.isActive() && !success && !command.isOnlyDenied()) {
      throw PollScope.fail(
          new JobExecutionException("Fairlead: keeping the cached resources: " + command.error().trim(), null));
    }
    if (success && !readOnly) {
      TaskWarnings.addToTaskLog(command.error());
    }
    if (command.failure != null) {
      log.warn("Fairlead: command for account \"{}\" failed: {}", account, command.failure);
    }
    if (command.killed && verbOf(arguments).equals("delete")) {
      // To recreate a resource, Clouddriver deletes it and ignores a FAILURE result. Its apply would then hit the old
      // resource, such as a finished job.
      throw new JobExecutionException(command.error().trim(), null);
    }
    return JobResult.<T>builder()
        .result(success ? JobResult.Result.SUCCESS : JobResult.Result.FAILURE)
        .output(output)
        .error(command.error())
        .killed(command.killed && !isNamespaceList(arguments))
        .build();
  }

  /**
   * Passes a command to the thread's scope. The result is never killed, because Clouddriver would then retry the
   * command for each member of a group.
   */
  private static <T> JobResult<T> runInScope(CommandScope scope, List<String> arguments, JobRequest request,
      ReaderConsumer<T> consumer) {
    try {
      return toJobResult(scope.handleCommand(arguments, readStdin(request)), consumer);
    } catch (IOException e) {
      throw new JobExecutionException("Error reading input of job", e);
    }
  }

  private static <T> JobResult<T> toJobResult(CommandResult result, ReaderConsumer<T> consumer) {
    try {
      T output = result.success ? consumer.consume(new BufferedReader(new StringReader(result.output)))
          : emptyOutput(consumer);
      return JobResult.<T>builder().result(result.success ? JobResult.Result.SUCCESS : JobResult.Result.FAILURE)
          .output(output).error(result.error)
          .killed(false).build();
    } catch (IOException e) {
      throw new JobExecutionException("Error parsing output of job", e);
    }
  }

  /** Runs a read once, with additional fields of the protocol's {@code ExecuteRequest}. It ignores any scope. */
  public CommandResult runRead(String account, List<String> arguments, Map<String, ?> fields) {
    Map<String, Object> message = buildRequest(account, arguments);
    message.putAll(fields);
    return runRead(account, message);
  }

  private CommandResult runRead(String account, Map<String, Object> message) {
    Command command = new Command(BridgeRetry.NONE);
    String output = command.run(account, true, () -> message, AgentJobExecutor::readText);
    CommandResult result = new CommandResult(Objects.toString(output, ""), command.error(), command.succeeded());
    result.noResponse = !command.exited;
    result.rejected = command.rejected;
    result.killed = command.exit.path("killed").asBoolean();
    result.shared = command.exit.path("shared").asBoolean();
    result.needsMember = command.exit.path("needsMember").asBoolean();
    return result;
  }

  private static byte[] readStdin(JobRequest request) throws IOException {
    if (request.getInputStream() == null) {
      return new byte[0];
    }
    byte[] stdin = request.getInputStream().readAllBytes();
    if (request.getInputStream() instanceof ByteArrayInputStream) {
      request.getInputStream().reset(); // Spinnaker 1.28 and 1.29 reuse the request for retries.
    }
    return stdin;
  }

  private Map<String, Object> buildRequest(String account, List<String> arguments, JobRequest request)
      throws IOException {
    Map<String, Object> message = buildRequest(account, arguments);
    // An empty UserAccess grants nothing, but the bridge checks no permission for a request without one.
    message.put("access", Map.of());
    extension.addTo(account, isReadOnly(arguments), message);
    CommandScope.current().addToRequest(account, arguments, message);
    if (RequestContext.isFromDeck()) {
      message.put("fromDeck", true);
    }
    if (PollScope.isActive()) {
      message.put("poll", true);
    }
    if (request.getInputStream() != null) {
      message.put("stdin", readStdin(request)); // Jackson encodes it in base64, as the protocol requires.
    }
    return message;
  }

  private Map<String, Object> buildRequest(String account, List<String> arguments) {
    Map<String, Object> message = new HashMap<>();
    message.put("account", account);
    message.put("arguments", arguments);
    message.put("timeoutMs", timeout.toMillis());
    RequestContext.addCaller(message);
    return message;
  }

  /** Returns the consumer's result for empty output, such as an empty list or string. */
  private static <T> T emptyOutput(ReaderConsumer<T> consumer) {
    try {
      return consumer.consume(new BufferedReader(new StringReader("")));
    } catch (IOException e) {
      throw new JobExecutionException("Error parsing output of job: cannot parse empty output", e);
    }
  }

  /**
   * Reports whether the command lists namespaces, which Clouddriver does sequentially for all accounts at startup.
   * Retries with backoff would delay startup for every account, and Clouddriver repeats the request after 30 s anyway.
   */
  private static boolean isNamespaceList(List<String> arguments) {
    int n = arguments.size();
    return n >= 2 && arguments.subList(n - 2, n).equals(List.of("get", "namespace"));
  }

  /** Reports whether the command is read-only. */
  public static boolean isReadOnly(List<String> arguments) {
    return READ_VERBS.contains(verbOf(arguments));
  }

  /** Returns the command's verb, which has two words for "rollout". */
  private static String verbOf(List<String> arguments) {
    String first = "";
    for (int i = 0; i < arguments.size(); i++) {
      String argument = Objects.toString(arguments.get(i), "");
      if (!argument.startsWith("-")) {
        if (!first.isEmpty() || !argument.equals("rollout")) {
          return first + argument;
        }
        first = "rollout ";
      }
      if (FLAGS_WITH_VALUE.contains(argument)) {
        i++;
      }
    }
    return first;
  }

  /**
   * Ignores close. Consumers close their reader (see {@link ReaderConsumer}), and Clouddriver's list parser does so as
   * soon as its JSON ends, before the exit frame arrives.
   */
  private static final class NonClosingInputStream extends FilterInputStream {
    NonClosingInputStream(InputStream in) {
      super(in);
    }

    @Override
    public void close() {
      // Command.run releases the command.
    }
  }

  /** Sends a command until it starts, or until waiting no longer helps. */
  private final class Attempts<T> {
    private final String account;
    private final List<String> arguments;
    private final JobRequest request;
    private final ReaderConsumer<T> consumer;
    private Command last;
    private T output;

    Attempts(String account, List<String> arguments, JobRequest request, ReaderConsumer<T> consumer) {
      this.account = account;
      this.arguments = arguments;
      this.request = request;
      this.consumer = consumer;
    }

    void run() {
      // Only the commands of a task wait. Other commands would block Deck, Orca's workers or startup.
      if (TaskRepository.threadLocalTask.get() == null) {
        send(BridgeRetry.NONE);
        return;
      }
      String reason = agentWait.run(() -> send(taskRetry), timeout);
      if (reason != null) {
        last.failure = "account \"" + account + "\": the command no longer waits for the agent, because " + reason;
      }
    }

    /** Sends the command once. Reports whether it did not start, and its agent is expected back. */
    private boolean send(BridgeRetry retry) {
      boolean isRepeated = last != null;
      Map<String, Object> message = isRepeated ? last.message : null; // Standard input can be read only once.
      last = new Command(retry);
      output = last.run(account, isReadOnly(arguments),
          () -> message != null ? message : buildRequest(account, arguments, request), consumer);
      // An upgrade can restart the bridge while the agent is disconnected. The next bridge then decides.
      boolean isBridgeRestarting = isRepeated && last.foundNoBridge;
      boolean isAgentExpected = last.exit.path("agentExpected").asBoolean();
      if (isAgentExpected && !isRepeated) {
        TaskWarnings.addToTaskLog(TaskWarnings.PREFIX + "waiting for the agent of account \"" + account
            + "\", which is not connected");
      }
      return isBridgeRestarting || isAgentExpected;
    }
  }

  /** A running command. The stream's content is the command's standard output. */
  private final class Command extends InputStream {
    private final long deadline = System.nanoTime() + timeout.plus(GRACE_TIMEOUT).toNanos();
    private final ByteArrayOutputStream stderr = new ByteArrayOutputStream();
    private final BridgeRetry retry;
    private Map<String, Object> message;
    private BridgeClient.Stream stream;
    /** The token with which a bridge resumes the command after a broken stream; null if it cannot be resumed. */
    private String resumeToken;
    /** When the stream broke, in nanoseconds; 0 while connected. */
    private long disconnectedAt;
    private byte[] stdout = {};
    private int position;
    private boolean receivedFrame;
    private boolean exited;
    private int exitCode;
    private boolean killed;
    private boolean rejected;
    private boolean foundNoBridge;
    private String failure;
    private JsonNode exit = MissingNode.getInstance();

    Command(BridgeRetry retry) {
      this.retry = retry;
    }

    /** Runs the command to completion. Returns the consumer's result, or null if a failure came first. */
    <T> T run(String account, boolean readOnly, Callable<Map<String, Object>> request, ReaderConsumer<T> consumer) {
      T output = null;
      try {
        message = request.call();
        retry.run(account, this::start, BridgeClient::isUnavailable);
        output = consumer.consume(new BufferedReader(new InputStreamReader(new NonClosingInputStream(this),
            StandardCharsets.UTF_8)));
        transferTo(OutputStream.nullOutputStream()); // The consumer may stop early, and the exit frame is last.
      } catch (Exception e) {
        recordFailure(e, account, readOnly);
      } finally {
        release();
      }
      return output;
    }

    /** Sends the command and reads the first frame. An error in place of that frame means that nothing started. */
    private Void start() throws IOException {
      release();
      stream = bridge.stream("Execute", message, readTimeout());
      readFrame();
      return null;
    }

    boolean succeeded() {
      return exited && exitCode == 0 && failure == null;
    }

    /** Reports whether a poll failed only for the kinds that the API server denied, so that its output is complete. */
    boolean isOnlyDenied() {
      return failure == null && exit.path("denied").asBoolean();
    }

    /** Returns how long to wait for the next frame. */
    Duration readTimeout() {
      Duration remaining = Duration.ofNanos(deadline - System.nanoTime());
      return idleTimeout.compareTo(remaining) < 0 ? idleTimeout : remaining;
    }

    @Override
    public int read() throws IOException {
      byte[] one = new byte[1];
      return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
    }

    @Override
    public int read(byte[] buffer, int offset, int length) throws IOException {
      while (position == stdout.length && !exited) {
        readFrame();
      }
      if (position == stdout.length) {
        return -1;
      }
      int n = Math.min(length, stdout.length - position);
      System.arraycopy(stdout, position, buffer, offset, n);
      position += n;
      return n;
    }

    private void readFrame() throws IOException {
      JsonNode frame;
      try {
        stream.setReadTimeout(readTimeout());
        frame = stream.next();
        if (frame == null) {
          throw new IOException("the response from the bridge ended without an exit code");
        }
      } catch (IOException e) {
        if (resumeToken == null) {
          throw e;
        }
        resume(e);
        return;
      }
      receivedFrame = true;
      disconnectedAt = 0;
      if (frame.has("resume")) {
        resumeToken = frame.get("resume").asText();
      }
      if (frame.has("stdout")) {
        resumeToken = null; // Output that the consumer has read cannot be replayed.
        stdout = frame.get("stdout").binaryValue();
        position = 0;
      } else if (frame.has("stderr")) {
        byte[] chunk = frame.get("stderr").binaryValue();
        stderr.write(chunk, 0, Math.min(chunk.length, MAX_STDERR_BYTES - stderr.size()));
      } else if (frame.has("exit")) {
        exited = true;
        exit = frame.get("exit");
        exitCode = exit.path("code").asInt();
        killed = exit.path("killed").asBoolean();
      }
    }

    /** Resumes the command on the same bridge after it recovers, or on another bridge. */
    private void resume(IOException reason) throws IOException {
      log.warn("Fairlead: lost the connection to the bridge during a command for account \"{}\"; trying to resume the command: {}", message.get("account"), reason.getMessage());
      disconnectedAt = disconnectedAt == 0 ? System.nanoTime() : disconnectedAt;
      stream.close();
      while (true) {
        long remaining = deadline - System.nanoTime() - GRACE_TIMEOUT.toNanos();
        if (remaining <= 0 || System.nanoTime() - disconnectedAt > RESUME_TIMEOUT.toNanos()) {
          throw reason;
        }
        message.put("resume", resumeToken);
        message.put("timeoutMs", remaining / 1_000_000);
        try {
          Thread.sleep(RESUME_INTERVAL.toMillis());
          stream = bridge.stream("Execute", message, readTimeout());
          return;
        } catch (InterruptedException e) {
          Thread.currentThread().interrupt();
          throw reason;
        } catch (IOException e) {
          log.debug("Fairlead: no bridge has resumed the command yet", e);
        }
      }
    }

    /** Records a failure that occurred outside the cluster. */
    void recordFailure(Exception e, String account, boolean readOnly) {
      if (exited) {
        // The command has exited, but the consumer cannot parse its output. Partial output is useless. If the command
        // itself failed, its standard error is the better message.
        failure = exitCode != 0 ? null : "account \"" + account + "\": cannot read the output: " + e;
        return;
      }
      boolean notStarted = e instanceof BridgeClient.NotStartedException && !receivedFrame;
      killed = notStarted || readOnly;
      rejected = e instanceof BridgeClient.RejectedException && !((BridgeClient.RejectedException) e).exhausted;
      foundNoBridge = notStarted && BridgeClient.isUnavailable(e);
      boolean waited = foundNoBridge && !retry.timeout.isZero();
      failure = "account \"" + account + "\": " + (e.getMessage() == null ? e : e.getMessage())
          + (waited ? "; waited " + retry.timeout.toSeconds() + "s" : "")
          + (notStarted ? "; the command was not started" : readOnly ? ""
          : " (outcome unknown); the cluster may have been changed, so check the resource before you retry");
    }

    String error() {
      String text = stderr.toString(StandardCharsets.UTF_8);
      return failure == null ? text : text + "error: " + failure + "\n";
    }

    /** Releases the stream. This is not close(), which a consumer calls before the exit code has arrived. */
    void release() {
      if (stream == null) {
        return;
      }
      if (exited) {
        stream.drain();
      }
      stream.close();
    }
  }
}
