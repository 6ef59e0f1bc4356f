package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutionException;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import com.netflix.spinnaker.clouddriver.jobs.local.ReaderConsumer;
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
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.MDC;

/**
 * Sends the commands of agents' accounts to the bridge, and all others where they went before.
 *
 * <p>What Clouddriver relies on: output and error are never null; the consumer is always called; what fails in a cluster, at an
 * agent or at the bridge is a FAILURE with text, never an exception, but for a deletion that did not begin; killed, which lets
 * Clouddriver run the command again, is set only for reads and for what provably did not begin, and not for the question for an
 * account's namespaces.
 */
final class AgentJobExecutor implements JobExecutor {
  static final String SCHEME = "agent://";
  static final String USER = "X-SPINNAKER-USER", EXECUTION = "X-SPINNAKER-EXECUTION-ID";
  private static final Logger log = LoggerFactory.getLogger(AgentJobExecutor.class);
  private static final Set<String> READ_VERBS = Set.of("get", "logs", "top", "rollout history");
  private static final Set<String> FLAGS_WITH_VALUE = Set.of("-o", "-v", "-n", "--namespace", "--output", "--request-timeout");
  /** The bridge ends a command by itself; this much later it counts as gone. */
  private static final Duration GRACE_TIMEOUT = Duration.ofSeconds(30);
  private static final int MAX_STDERR_BYTES = 1 << 20;
  /** How long a bridge that went away in a command may take to be back, and the pause between two attempts. */
  private static final Duration RESUME_TIMEOUT = Duration.ofMinutes(2), RESUME_INTERVAL = Duration.ofSeconds(1);

  private final JobExecutor delegate;
  private final BridgeClient bridge;
  private final Duration timeout;
  private final Duration idleTimeout;

  /** silence is how long a bridge may say nothing: it sends an empty frame at once, and more while a command runs. */
  AgentJobExecutor(JobExecutor delegate, BridgeClient bridge, Duration timeout, Duration idleTimeout) {
    this.delegate = delegate;
    this.bridge = bridge;
    this.timeout = timeout;
    this.idleTimeout = idleTimeout;
  }

  @Override
  public JobResult<String> runJob(JobRequest request) {
    return isAgentCommand(request) ? run(request, AgentJobExecutor::readText) : runLocally(AgentJobExecutor::readText, () -> delegate.runJob(request));
  }

  @Override
  public <T> JobResult<T> runJob(JobRequest request, ReaderConsumer<T> consumer) {
    return isAgentCommand(request) ? run(request, consumer) : runLocally(consumer, () -> delegate.runJob(request, consumer));
  }

  /**
   * Runs a command of Clouddriver's own. A program that cannot be started is a failure like any other: the exception for it would end Clouddriver's start
   * when it asks an account for its namespaces, and all other accounts with it.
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
      return JobResult.<T>builder().result(JobResult.Result.FAILURE).output(emptyOutput(consumer)).error("error: " + reason + "\n").killed(false).build();
    }
  }

  /** Why a program could not be started, as ProcessBuilder words it; null: it was. */
  private static String findStartError(Throwable e) {
    for (Throwable cause = e; cause != null; cause = cause.getCause()) {
      if (cause instanceof IOException && cause.getMessage() != null && cause.getMessage().startsWith("Cannot run program")) {
        return cause.getMessage();
      }
    }
    return null;
  }

  private static boolean isAgentCommand(JobRequest request) {
    List<String> command = request.getTokenizedCommand();
    return command != null && !command.isEmpty() && command.get(0) != null && command.get(0).startsWith(SCHEME);
  }

  private static String readText(BufferedReader reader) throws IOException {
    StringWriter all = new StringWriter();
    reader.transferTo(all);
    return all.toString();
  }

  private <T> JobResult<T> run(JobRequest request, ReaderConsumer<T> consumer) {
    String account = request.getTokenizedCommand().get(0).substring(SCHEME.length());
    List<String> arguments = request.getTokenizedCommand().subList(1, request.getTokenizedCommand().size());
    OperationRun planned = OperationRun.currentFor(account);
    if (planned != null) {
      return runInOperation(planned, arguments, request, consumer);
    }
    boolean readOnly = isReadOnly(arguments);
    Command command = new Command();
    T output = command.run(account, readOnly, () -> buildRequest(account, arguments, request), consumer);
    boolean success = command.succeeded();
    if (output == null) {
      output = emptyOutput(consumer);
    }
    if (success && !readOnly) {
      TaskWarnings.addToTaskLog(command.error());
    }
    if (command.failure != null) {
      log.warn("Fairlead: command for account \"{}\" failed: {}", account, command.failure);
    }
    if (command.killed && verbOf(arguments).equals("delete")) {
      // To recreate an object, Clouddriver deletes it and takes no notice of a FAILURE: its apply would then meet the old one, a finished job for instance.
      throw new JobExecutionException(command.error().trim(), null);
    }
    return JobResult.<T>builder()
        .result(success ? JobResult.Result.SUCCESS : JobResult.Result.FAILURE)
        .output(output)
        .error(command.error())
        .killed(command.killed && !isNamespaceList(arguments))
        .build();
  }

  /** Answers a command of an operation on a group. It is never killed, because Clouddriver would then retry it for each member. */
  private static <T> JobResult<T> runInOperation(OperationRun run, List<String> arguments, JobRequest request, ReaderConsumer<T> consumer) {
    try {
      CommandResult result = run.handleCommand(arguments, readStdin(request));
      T output = result.success ? consumer.consume(new BufferedReader(new StringReader(result.output))) : emptyOutput(consumer);
      return JobResult.<T>builder().result(result.success ? JobResult.Result.SUCCESS : JobResult.Result.FAILURE).output(output).error(result.error)
          .killed(false).build();
    } catch (IOException e) {
      throw new JobExecutionException("Error parsing output of job", e);
    }
  }

  /** Runs a read with the protocol's {@code Planning}. */
  CommandResult runPlanningRead(String group, List<String> arguments, Map<String, String> planning) {
    Map<String, Object> message = buildRequest(group, arguments);
    message.put("planning", planning);
    Command command = new Command();
    String output = command.run(group, true, () -> message, AgentJobExecutor::readText);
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
      request.getInputStream().reset(); // Spinnaker 1.28 and 1.29 run the same request again
    }
    return stdin;
  }

  private Map<String, Object> buildRequest(String account, List<String> arguments, JobRequest request) throws IOException {
    Map<String, Object> message = buildRequest(account, arguments);
    if (request.getInputStream() != null) {
      message.put("stdin", readStdin(request)); // base64 by Jackson, as the protocol has it
    }
    return message;
  }

  private Map<String, Object> buildRequest(String account, List<String> arguments) {
    Map<String, Object> message = new HashMap<>();
    message.put("account", account);
    message.put("arguments", arguments);
    message.put("timeoutMs", timeout.toMillis());
    if (MDC.get(USER) != null) {
      message.put("user", MDC.get(USER));
    }
    if (MDC.get(EXECUTION) != null) {
      message.put("execution", MDC.get(EXECUTION));
    }
    return message;
  }

  /** What the consumer makes of no output: an empty list, an empty text. */
  private static <T> T emptyOutput(ReaderConsumer<T> consumer) {
    try {
      return consumer.consume(new BufferedReader(new StringReader("")));
    } catch (IOException e) {
      throw new JobExecutionException("Error parsing output of job: cannot parse empty output", e);
    }
  }

  /**
   * Whether this is what Clouddriver asks of each account, one after the other, when it starts. It asks again by itself after 30 s; its retries, with their pauses,
   * would hold the start up for every account.
   */
  private static boolean isNamespaceList(List<String> arguments) {
    int n = arguments.size();
    return n >= 2 && arguments.subList(n - 2, n).equals(List.of("get", "namespace"));
  }

  /** Whether the command changes nothing. */
  static boolean isReadOnly(List<String> arguments) {
    return READ_VERBS.contains(verbOf(arguments));
  }

  /** The command's first word; "rollout" has two. */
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

  /** Consumers close what they read ({@link ReaderConsumer} says so), Clouddriver's list as soon as its JSON ends: the exit is still to come. */
  private static final class NonClosingInputStream extends FilterInputStream {
    NonClosingInputStream(InputStream in) {
      super(in);
    }

    @Override
    public void close() {
      // the command is closed by who opened it
    }
  }

  /** A running command; reading it is reading its standard output. */
  private final class Command extends InputStream {
    private final long deadline = System.nanoTime() + timeout.plus(GRACE_TIMEOUT).toNanos();
    private final ByteArrayOutputStream stderr = new ByteArrayOutputStream();
    private Map<String, Object> message;
    private BridgeClient.Stream stream;
    /** By what a bridge goes on with the command if this answer breaks off; null: none does. */
    private String resumeToken;
    /** When it broke off, in nanoseconds; 0: it goes on. */
    private long disconnectedAt;
    private byte[] stdout = {};
    private int position;
    private boolean receivedFrame;
    private boolean exited;
    private int exitCode;
    private boolean killed;
    private boolean rejected;
    private String failure;
    private JsonNode exit = BridgeClient.JSON.createObjectNode();

    /** Runs the command to its end. Returns what the consumer made of the output, or null if there was a failure before. */
    <T> T run(String account, boolean readOnly, Callable<Map<String, Object>> request, ReaderConsumer<T> consumer) {
      T output = null;
      try {
        message = request.call();
        stream = bridge.stream("Execute", message, readTimeout());
        output = consumer.consume(new BufferedReader(new InputStreamReader(new NonClosingInputStream(this), StandardCharsets.UTF_8)));
        transferTo(OutputStream.nullOutputStream()); // a consumer may leave before the end; the exit comes last
      } catch (Exception e) {
        recordFailure(e, account, readOnly);
      } finally {
        release();
      }
      return output;
    }

    boolean succeeded() {
      return exited && exitCode == 0 && failure == null;
    }

    /** How long the bridge may say nothing from now on. */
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
        resumeToken = null; // what the consumer has read cannot be taken back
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

    /** Has the bridge, once it is back, or another one go on with the command. */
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

    /** Puts a failure outside of the cluster into words. */
    void recordFailure(Exception e, String account, boolean readOnly) {
      if (exited) {
        // The command has ended; it is its output that the consumer cannot read. Half of an answer is worth nothing, but of a
        // failed command what it said on standard error is the better text.
        failure = exitCode != 0 ? null : "account \"" + account + "\": cannot read the output: " + e;
        return;
      }
      boolean notStarted = e instanceof BridgeClient.NotStartedException && !receivedFrame;
      killed = notStarted || readOnly;
      rejected = e instanceof BridgeClient.RejectedException && !((BridgeClient.RejectedException) e).exhausted;
      failure = "account \"" + account + "\": " + (e.getMessage() == null ? e : e.getMessage())
          + (notStarted ? "; the command was not started" : readOnly ? "" : " (outcome unknown); the cluster may have been changed, so check the resource before you retry");
    }

    String error() {
      String text = stderr.toString(StandardCharsets.UTF_8);
      return failure == null ? text : text + "error: " + failure + "\n";
    }

    /** Not close, which is what a consumer calls when it has read enough: the exit code is still to come. */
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
