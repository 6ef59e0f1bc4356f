package io.fairlead.clouddriver.optional.reads;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;

class ScanLimiterTest {
  @Test
  void delaysOnlyTheThirdScan() throws Exception {
    ScanLimiter limiter = new ScanLimiter(Duration.ofMinutes(5));
    FutureTask<String> third = new FutureTask<>(() -> limiter.run(() -> "done"));
    limiter.run(() -> limiter.run(() -> {
      new Thread(third).start();
      return assertThrows(TimeoutException.class, () -> third.get(100, TimeUnit.MILLISECONDS));
    }));
    assertEquals("done", third.get(1, TimeUnit.MINUTES));
  }

  @Test
  void failsAfterTheTimeout() {
    ScanLimiter limiter = new ScanLimiter(Duration.ZERO);
    assertThrows(IllegalStateException.class, () -> limiter.run(() -> limiter.run(() -> limiter.run(() -> "done"))));
    assertEquals("done", limiter.run(() -> limiter.run(() -> "done")));
  }
}
