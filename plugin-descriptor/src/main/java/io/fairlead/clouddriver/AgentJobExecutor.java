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
  private static final Set<String> READS = Set.of("get", "logs", "top", "rollout history");
  private static final Set<String> FLAGS_WITH_VALUE = Set.of("-o", "-v", "-n", "--namespace", "--output", "--request-timeout");
  /** The bridge ends a command by itself; this much later it counts as gone. */
  private static final Duration GRACE = Duration.ofSeconds(30);
  private static final int MAXIMUM_ERROR = 1 << 20;
  /** How long a bridge that went away in a command may take to be back, and the pause between two attempts. */
  private static final Duration ABSENCE = Duration.ofMinutes(2), PAUSE = Duration.ofSeconds(1);

  private final JobExecutor delegate;
  private final Bridge bridge;
  private final Duration timeout;
  private final Duration silence;

  /** silence is how long a bridge may say nothing: it sends an empty frame at once, and more while a command runs. */
  AgentJobExecutor(JobExecutor delegate, Bridge bridge, Duration timeout, Duration silence) {
    this.delegate = delegate;
    this.bridge = bridge;
    this.timeout = timeout;
    this.silence = silence;
  }

  @Override
  public JobResult<String> runJob(JobRequest request) {
    return ours(request) ? run(request, AgentJobExecutor::text) : stock(AgentJobExecutor::text, () -> delegate.runJob(request));
  }

  @Override
  public <T> JobResult<T> runJob(JobRequest request, ReaderConsumer<T> consumer) {
    return ours(request) ? run(request, consumer) : stock(consumer, () -> delegate.runJob(request, consumer));
  }

  /**
   * Runs a command of Clouddriver's own. A program that cannot be started is a failure like any other: the exception for it would end Clouddriver's start
   * when it asks an account for its namespaces, and all other accounts with it.
   */
  private static <T> JobResult<T> stock(ReaderConsumer<T> consumer, Supplier<JobResult<T>> run) {
    try {
      return run.get();
    } catch (JobExecutionException e) {
      String reason = notStarted(e);
      if (reason == null) {
        throw e;
      }
      log.warn("Fairlead: cannot start a command for an account of the built-in Kubernetes provider: {}", reason);
      return JobResult.<T>builder().result(JobResult.Result.FAILURE).output(nothing(consumer)).error("error: " + reason + "\n").killed(false).build();
    }
  }

  /** Why a program could not be started, as ProcessBuilder words it; null: it was. */
  private static String notStarted(Throwable e) {
    for (Throwable cause = e; cause != null; cause = cause.getCause()) {
      if (cause instanceof IOException && cause.getMessage() != null && cause.getMessage().startsWith("Cannot run program")) {
        return cause.getMessage();
      }
    }
    return null;
  }

  private static boolean ours(JobRequest request) {
    List<String> command = request.getTokenizedCommand();
    return command != null && !command.isEmpty() && command.get(0) != null && command.get(0).startsWith(SCHEME);
  }

  private static String text(BufferedReader reader) throws IOException {
    StringWriter all = new StringWriter();
    reader.transferTo(all);
    return all.toString();
  }

  private <T> JobResult<T> run(JobRequest request, ReaderConsumer<T> consumer) {
    String account = request.getTokenizedCommand().get(0).substring(SCHEME.length());
    List<String> arguments = request.getTokenizedCommand().subList(1, request.getTokenizedCommand().size());
    OperationRun planned = OperationRun.of(account);
    if (planned != null) {
      return answer(planned, arguments, request, consumer);
    }
    boolean read = reads(arguments);
    Command command = new Command();
    T output = command.run(account, read, () -> message(account, arguments, request), consumer);
    boolean success = command.succeeded();
    if (output == null) {
      output = nothing(consumer);
    }
    if (success && !read) {
      Warnings.tell(command.error());
    }
    if (command.failure != null) {
      log.warn("Fairlead: command for account \"{}\" failed: {}", account, command.failure);
    }
    if (command.killed && verb(arguments).equals("delete")) {
      // To recreate an object, Clouddriver deletes it and takes no notice of a FAILURE: its apply would then meet the old one, a finished job for instance.
      throw new JobExecutionException(command.error().trim(), null);
    }
    return JobResult.<T>builder()
        .result(success ? JobResult.Result.SUCCESS : JobResult.Result.FAILURE)
        .output(output)
        .error(command.error())
        .killed(command.killed && !namespaces(arguments))
        .build();
  }

  /** Answers a command of an operation on a group. It is never killed, because Clouddriver would then retry it for each member. */
  private static <T> JobResult<T> answer(OperationRun run, List<String> arguments, JobRequest request, ReaderConsumer<T> consumer) {
    try {
      Answer answer = run.command(arguments, stdin(request));
      T output = answer.success ? consumer.consume(new BufferedReader(new StringReader(answer.output))) : nothing(consumer);
      return JobResult.<T>builder().result(answer.success ? JobResult.Result.SUCCESS : JobResult.Result.FAILURE).output(output).error(answer.error)
          .killed(false).build();
    } catch (IOException e) {
      throw new JobExecutionException("Error parsing output of job", e);
    }
  }

  /** Runs a read with the protocol's {@code Planning}. */
  Answer plan(String group, List<String> arguments, Map<String, String> planning) {
    Map<String, Object> message = message(group, arguments);
    message.put("planning", planning);
    Command command = new Command();
    String output = command.run(group, true, () -> message, AgentJobExecutor::text);
    Answer answer = new Answer(Objects.toString(output, ""), command.error(), command.succeeded());
    answer.unanswered = !command.exited;
    answer.rejected = command.rejected;
    answer.killed = command.exit.path("killed").asBoolean();
    answer.shared = command.exit.path("shared").asBoolean();
    answer.needsMember = command.exit.path("needsMember").asBoolean();
    return answer;
  }

  private static byte[] stdin(JobRequest request) throws IOException {
    if (request.getInputStream() == null) {
      return new byte[0];
    }
    byte[] stdin = request.getInputStream().readAllBytes();
    if (request.getInputStream() instanceof ByteArrayInputStream) {
      request.getInputStream().reset(); // Spinnaker 1.28 and 1.29 run the same request again
    }
    return stdin;
  }

  private Map<String, Object> message(String account, List<String> arguments, JobRequest request) throws IOException {
    Map<String, Object> message = message(account, arguments);
    if (request.getInputStream() != null) {
      message.put("stdin", stdin(request)); // base64 by Jackson, as the protocol has it
    }
    return message;
  }

  private Map<String, Object> message(String account, List<String> arguments) {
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
  private static <T> T nothing(ReaderConsumer<T> consumer) {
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
  private static boolean namespaces(List<String> arguments) {
    int n = arguments.size();
    return n >= 2 && arguments.subList(n - 2, n).equals(List.of("get", "namespace"));
  }

  /** Whether the command changes nothing. */
  static boolean reads(List<String> arguments) {
    return READS.contains(verb(arguments));
  }

  /** The command's first word; "rollout" has two. */
  private static String verb(List<String> arguments) {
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
  private static final class Unclosed extends FilterInputStream {
    Unclosed(InputStream in) {
      super(in);
    }

    @Override
    public void close() {
      // the command is closed by who opened it
    }
  }

  /** A running command; reading it is reading its standard output. */
  private final class Command extends InputStream {
    private final long deadline = System.nanoTime() + timeout.plus(GRACE).toNanos();
    private final ByteArrayOutputStream error = new ByteArrayOutputStream();
    private Map<String, Object> message;
    private Bridge.Stream stream;
    /** By what a bridge goes on with the command if this answer breaks off; null: none does. */
    private String resume;
    /** When it broke off, in nanoseconds; 0: it goes on. */
    private long lost;
    private byte[] stdout = {};
    private int at;
    private boolean answered;
    private boolean exited;
    private int code;
    private boolean killed;
    private boolean rejected;
    private String failure;
    private JsonNode exit = Bridge.JSON.createObjectNode();

    /** Runs the command to its end. Returns what the consumer made of the output, or null if there was a failure before. */
    <T> T run(String account, boolean read, Callable<Map<String, Object>> request, ReaderConsumer<T> consumer) {
      T output = null;
      try {
        message = request.call();
        stream = bridge.stream("Execute", message, patience());
        output = consumer.consume(new BufferedReader(new InputStreamReader(new Unclosed(this), StandardCharsets.UTF_8)));
        transferTo(OutputStream.nullOutputStream()); // a consumer may leave before the end; the exit comes last
      } catch (Exception e) {
        failed(e, account, read);
      } finally {
        end();
      }
      return output;
    }

    boolean succeeded() {
      return exited && code == 0 && failure == null;
    }

    /** How long the bridge may say nothing from now on. */
    Duration patience() {
      Duration left = Duration.ofNanos(deadline - System.nanoTime());
      return silence.compareTo(left) < 0 ? silence : left;
    }

    @Override
    public int read() throws IOException {
      byte[] one = new byte[1];
      return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
    }

    @Override
    public int read(byte[] to, int offset, int length) throws IOException {
      while (at == stdout.length && !exited) {
        next();
      }
      if (at == stdout.length) {
        return -1;
      }
      int n = Math.min(length, stdout.length - at);
      System.arraycopy(stdout, at, to, offset, n);
      at += n;
      return n;
    }

    private void next() throws IOException {
      JsonNode frame;
      try {
        stream.patience(patience());
        frame = stream.next();
        if (frame == null) {
          throw new IOException("the response from the bridge ended without an exit code");
        }
      } catch (IOException e) {
        if (resume == null) {
          throw e;
        }
        goOn(e);
        return;
      }
      answered = true;
      lost = 0;
      if (frame.has("resume")) {
        resume = frame.get("resume").asText();
      }
      if (frame.has("stdout")) {
        resume = null; // what the consumer has read cannot be taken back
        stdout = frame.get("stdout").binaryValue();
        at = 0;
      } else if (frame.has("stderr")) {
        byte[] more = frame.get("stderr").binaryValue();
        error.write(more, 0, Math.min(more.length, MAXIMUM_ERROR - error.size()));
      } else if (frame.has("exit")) {
        exited = true;
        exit = frame.get("exit");
        code = exit.path("code").asInt();
        killed = exit.path("killed").asBoolean();
      }
    }

    /** Has the bridge, once it is back, or another one go on with the command. */
    private void goOn(IOException reason) throws IOException {
      log.warn("Fairlead: lost the connection to the bridge during a command for account \"{}\"; trying to resume the command: {}", message.get("account"), reason.getMessage());
      lost = lost == 0 ? System.nanoTime() : lost;
      stream.close();
      while (true) {
        long left = deadline - System.nanoTime() - GRACE.toNanos();
        if (left <= 0 || System.nanoTime() - lost > ABSENCE.toNanos()) {
          throw reason;
        }
        message.put("resume", resume);
        message.put("timeoutMs", left / 1_000_000);
        try {
          Thread.sleep(PAUSE.toMillis());
          stream = bridge.stream("Execute", message, patience());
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
    void failed(Exception e, String account, boolean read) {
      if (exited) {
        // The command has ended; it is its output that the consumer cannot read. Half of an answer is worth nothing, but of a
        // failed command what it said on standard error is the better text.
        failure = code != 0 ? null : "account \"" + account + "\": cannot read the output: " + e;
        return;
      }
      boolean notBegun = e instanceof Bridge.NotTaken && !answered;
      killed = notBegun || read;
      rejected = e instanceof Bridge.Rejected && !((Bridge.Rejected) e).exhausted;
      failure = "account \"" + account + "\": " + (e.getMessage() == null ? e : e.getMessage())
          + (notBegun ? "; the command was not started" : read ? "" : " (outcome unknown); the cluster may have been changed, so check the resource before you retry");
    }

    String error() {
      String said = error.toString(StandardCharsets.UTF_8);
      return failure == null ? said : said + "error: " + failure + "\n";
    }

    /** Not close, which is what a consumer calls when it has read enough: the exit code is still to come. */
    void end() {
      if (stream == null) {
        return;
      }
      if (exited) {
        stream.finish();
      }
      stream.close();
    }
  }
}
