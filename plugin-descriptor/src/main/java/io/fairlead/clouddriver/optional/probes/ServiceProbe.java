package io.fairlead.clouddriver.optional.probes;

import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;

/** Repeats one check of Clouddriver, and reports the outcome as the protocol's {@code ProbeReport}. */
final class ServiceProbe extends Probe {
  /** The values of the protocol's {@code ProbeAnswer}. */
  enum Answer { UNSPECIFIED, SUCCEEDED, REJECTED, UNUSED }

  // The fields below are guarded by this. The check is null while Clouddriver starts or stops.
  private Callable<Answer> check;
  private Answer answer = Answer.UNSPECIFIED;

  ServiceProbe(Executor executor, LongSupplier clockNanos) {
    super(executor, clockNanos);
  }

  synchronized void enable(Callable<Answer> check) {
    this.check = check;
  }

  synchronized void disable() {
    check = null;
  }

  synchronized void startIfDue() {
    if (check != null && isDue()) {
      start(check, result -> answer = result);
    }
  }

  synchronized Map<String, ?> toMessage() {
    if (check == null) {
      return Map.of();
    }
    return Map.of("answer", "PROBE_ANSWER_" + answer, "unansweredAttempts", countUnanswered(), "error",
        describeFailure());
  }
}
