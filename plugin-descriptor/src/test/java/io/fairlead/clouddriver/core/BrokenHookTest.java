package io.fairlead.clouddriver.core;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.base.Subclasses;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;

/** Tests a part whose proxy fails only when it serves a request. */
class BrokenHookTest {
  private final SelfCheck selfCheck = new SelfCheck();
  private final AtomicReference<PartContext> context = new AtomicReference<>();

  /** Stands in for a bean of Clouddriver. */
  static class Bean implements Supplier<String> {
    @Override
    public String get() {
      return "Clouddriver's result";
    }
  }

  private Supplier<?> wrapWithPart(UnaryOperator<Object> wrap) {
    Parts parts = new Parts(selfCheck);
    parts.add("test", "nothing is tested", null, partContext -> {
      context.set(partContext);
      return Optional.of(new Part() {
        @Override
        public Object wrap(Object bean) {
          return wrap.apply(bean);
        }
      });
    });
    return (Supplier<?>) parts.wrap(new Bean());
  }

  private Supplier<?> wrapWithHandler(Proxies.Handler handler) {
    return wrapWithPart(bean -> Proxies.wrapAll(bean, HookGuard.protect(bean, handler)));
  }

  private void assertBypassedAfterFirstCall(Supplier<?> proxy, Class<? extends Throwable> failure) {
    assertThrows(failure, proxy::get);

    assertEquals("Clouddriver's result", proxy.get());
    assertFalse(context.get().isWorking());
    assertEquals(List.of("the plugin's part \"test\" failed to serve a request (java.lang.NoSuchMethodError: gone); "
        + "without that part, nothing is tested"), selfCheck.warnings());
  }

  private void assertStaysInstalled(Supplier<?> proxy, Class<? extends Throwable> failure) {
    assertThrows(failure, proxy::get);

    assertThrows(failure, proxy::get);
    assertTrue(context.get().isWorking());
    assertEquals(List.of(), selfCheck.warnings());
  }

  @Test
  void bypassesHandlerThatCannotBeLinked() {
    assertBypassedAfterFirstCall(wrapWithHandler((method, arguments) -> {
      throw new NoSuchMethodError("gone");
    }), NoSuchMethodError.class);
  }

  @Test
  void bypassesInterceptorWhoseErrorIsWrapped() {
    Subclasses.Interceptor interceptor = (arguments, original) -> {
      throw new IllegalStateException(new NoSuchMethodError("gone"));
    };
    assertBypassedAfterFirstCall(wrapWithPart(bean -> Subclasses.around(bean, "get", HookGuard.protect(interceptor))),
        IllegalStateException.class);
  }

  @Test
  void keepsHandlerThatRejectsRequests() {
    assertStaysInstalled(wrapWithHandler((method, arguments) -> {
      throw new IllegalArgumentException("denied");
    }), IllegalArgumentException.class);
  }

  @Test
  void keepsHandlerIfClouddriverCannotBeLinked() {
    NoSuchMethodError error = new NoSuchMethodError("gone");
    error.setStackTrace(new StackTraceElement[] {new StackTraceElement("com.netflix.Provider", "run", null, 1)});
    assertStaysInstalled(wrapWithHandler((method, arguments) -> {
      throw error;
    }), NoSuchMethodError.class);
  }
}
