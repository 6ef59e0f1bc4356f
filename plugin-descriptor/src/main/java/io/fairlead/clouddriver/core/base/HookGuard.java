package io.fairlead.clouddriver.core.base;

import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Takes the proxies of one optional part out of Clouddriver's way when the part's code cannot be linked, for example
 * because this Clouddriver lacks a method that the part calls.
 *
 * <p>The call that reveals the error fails, because it may have had an effect. All later calls of the part's proxies go
 * straight to Clouddriver's own objects, as if the part were absent.
 */
public final class HookGuard {
  private static final String PLUGIN_PACKAGE = "io.fairlead.";
  private static final int MAX_CAUSES = 10;
  /** The guard of the part that is installing hooks on this thread. */
  private static final ThreadLocal<HookGuard> installing = new ThreadLocal<>();

  private final Consumer<LinkageError> onBroken;
  private volatile boolean isBroken;

  public HookGuard(Consumer<LinkageError> onBroken) {
    this.onBroken = onBroken;
  }

  /** One call into a part. */
  public interface Call {
    void run() throws Exception;
  }

  /** Runs a call into this guard's part. The handlers that the part passes to {@code protect} belong to this guard. */
  public void callPart(Call call) throws Exception {
    HookGuard outer = installing.get();
    installing.set(this);
    try {
      call.run();
    } finally {
      if (outer == null) {
        installing.remove();
      } else {
        installing.set(outer);
      }
    }
  }

  /** Returns the guard of the part that is being called, or else a new one that reports to nobody. */
  public static HookGuard current() {
    HookGuard guard = installing.get();
    return guard != null ? guard : new HookGuard(error -> {});
  }

  /** Runs code of the part that no proxy calls, such as an operation, whose errors Clouddriver does not even log. */
  public <T> T watch(Supplier<T> code) {
    try {
      return code.get();
    } catch (RuntimeException | LinkageError e) {
      observe(e);
      throw e;
    }
  }

  /** Returns a handler that calls only {@code target} after the current part has broken. The core must not use it. */
  public static Proxies.Handler protect(Object target, Proxies.Handler handler) {
    HookGuard guard = current();
    return (method, arguments) -> {
      if (guard.isBroken) {
        return method.invoke(target, arguments);
      }
      try {
        return handler.handle(method, arguments);
      } catch (ReflectiveOperationException | RuntimeException | LinkageError e) {
        guard.observe(e);
        throw e;
      }
    };
  }

  /** Returns an interceptor that only proceeds after the current part has broken. The core must not use it. */
  public static Subclasses.Interceptor protect(Subclasses.Interceptor interceptor) {
    HookGuard guard = current();
    return (arguments, original) -> {
      if (guard.isBroken) {
        return original.proceed();
      }
      try {
        return interceptor.intercept(arguments, original);
      } catch (Exception | LinkageError e) {
        guard.observe(e);
        throw e;
      }
    };
  }

  private void observe(Throwable failure) {
    Throwable cause = failure;
    for (int i = 0; i < MAX_CAUSES && cause != null; i++) {
      if (cause instanceof LinkageError && isThrownInPlugin(cause)) {
        onBroken.accept((LinkageError) cause);
        isBroken = true;
        return;
      }
      cause = cause.getCause();
    }
  }

  /** Reports whether the plugin's code has failed, and not the code of Clouddriver that a proxy has called. */
  private static boolean isThrownInPlugin(Throwable failure) {
    StackTraceElement[] frames = failure.getStackTrace();
    return frames.length > 0 && frames[0].getClassName().startsWith(PLUGIN_PACKAGE);
  }
}
