package io.fairlead.clouddriver.optional.inspections;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Runs a program in the same environment as Clouddriver's JobExecutor, which has neither a timeout for one command nor
 * an output limit. No error quotes the arguments, which can include a token.
 */
final class BoundedProcess {
  static final class Result {
    byte[] stdout, stderr;
    int exitCode;
  }

  private BoundedProcess() {}

  static Result run(List<String> command, byte[] stdin, Duration timeout, int maxOutputBytes)
      throws IOException, InterruptedException {
    long deadline = System.nanoTime() + timeout.toNanos();
    Process process = new ProcessBuilder(command).start();
    try {
      start(() -> write(process, stdin)); // The exit code shows whether unread input matters.
      Future<byte[]> stdout = start(() -> read(process, process.getInputStream(), maxOutputBytes));
      Future<byte[]> stderr = start(() -> read(process, process.getErrorStream(), maxOutputBytes));

      Result result = new Result();
      result.stdout = await(stdout, deadline);
      result.stderr = await(stderr, deadline);
      result.exitCode = await(start(process::waitFor), deadline);
      return result;
    } catch (TimeoutException e) {
      throw new IOException("kubectl did not finish within " + timeout.toSeconds() + "s", e);
    } catch (ExecutionException e) {
      throw new IOException(e.getCause().getMessage(), e);
    } finally {
      kill(process);
    }
  }

  private static Void write(Process process, byte[] stdin) throws IOException {
    try (OutputStream out = process.getOutputStream()) {
      out.write(stdin);
      return null;
    }
  }

  private static byte[] read(Process process, InputStream in, int maxBytes) throws IOException {
    try (in) {
      byte[] content = in.readNBytes(maxBytes + 1);
      if (content.length > maxBytes) {
        kill(process);
        throw new IOException("kubectl printed more than " + maxBytes + " bytes");
      }
      return content;
    }
  }

  private static void kill(Process process) {
    if (process.isAlive()) {
      process.descendants().forEach(ProcessHandle::destroyForcibly);
      process.toHandle().destroyForcibly();
    }
  }

  private static <T> Future<T> start(Callable<T> work) {
    FutureTask<T> task = new FutureTask<>(work);
    Thread thread = new Thread(task, "fairlead-process");
    thread.setDaemon(true);
    thread.start();
    return task;
  }

  private static <T> T await(Future<T> future, long deadline)
      throws InterruptedException, ExecutionException, TimeoutException {
    return future.get(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
  }
}
