package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import io.fairlead.clouddriver.core.base.DisplayText;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.BridgeRetry;
import java.io.IOException;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Predicate;
import org.slf4j.MDC;

/** Continues the operation of a resumed task as its original user, or fails it with the state of the fleet. */
final class ResumedOperation implements AtomicOperation<Object> {
  /** Limits the damage from an operation that crashes each Clouddriver that runs it. */
  static final int MAX_RESUMES = 10;
  /** How long a Clouddriver that has just started may take to list the group. */
  private static final Duration LIST_TIMEOUT = Duration.ofSeconds(10);
  private static final Duration CALL_TIMEOUT = Duration.ofSeconds(15), RETRY_INTERVAL = Duration.ofMillis(500);

  /** Creates the operation of a checkpoint. */
  interface Factory {
    GroupOperation create(Checkpoint checkpoint) throws ReflectiveOperationException;
  }

  private final BridgeClient bridge;
  private final TaskLease lease;
  private final JsonNode takeover;
  private final int earlierResumes;
  private final Predicate<String> isGroup;
  private final Factory factory;
  private final long takenOverAt = System.nanoTime();

  ResumedOperation(BridgeClient bridge, TaskLease lease, JsonNode takeover, int earlierResumes,
      Predicate<String> isGroup, Factory factory) {
    this.bridge = bridge;
    this.lease = lease;
    this.takeover = takeover;
    this.earlierResumes = earlierResumes;
    this.isGroup = isGroup;
    this.factory = factory;
    lease.isResumable = true;
  }

  @Override
  public Object operate(List<Object> priorOutputs) {
    if (takeover.has("problem") || earlierResumes >= MAX_RESUMES) {
      throw abandon(takeover.path("problem").asText("it was interrupted more than " + MAX_RESUMES + " times"));
    }
    Checkpoint checkpoint;
    try {
      checkpoint = Checkpoint.decode(Base64.getDecoder().decode(takeover.path("checkpoint").asText()));
    } catch (IOException e) {
      throw abandon("this plugin cannot read the checkpoint"); // The exception can quote a Secret.
    }
    checkpoint.headers.forEach(MDC::put); // Clouddriver clears the context after the task.
    return createOperation(checkpoint).resume(takeover.path("rollout").asText(),
        takenOverAt - takeover.path("ageMs").asLong() * 1_000_000, takeover.path("recorded").asBoolean());
  }

  /** Retries while Clouddriver may still be loading the group. */
  private GroupOperation createOperation(Checkpoint checkpoint) {
    try {
      return new BridgeRetry(GroupOperation.START_TIMEOUT, RETRY_INTERVAL).run(checkpoint.group, () -> {
        if (!isGroup.test(checkpoint.group)) {
          throw new IOException("the group no longer exists or is hidden");
        }
        try {
          return factory.create(checkpoint);
        } catch (ReflectiveOperationException | RuntimeException e) {
          throw new IOException("Clouddriver cannot create the operation ("
              + Objects.requireNonNullElse(e.getCause(), e).getClass().getName() + ")");
        }
      }, e -> isGroup.test(checkpoint.group) || System.nanoTime() - takenOverAt < LIST_TIMEOUT.toNanos());
    } catch (IOException e) {
      throw abandon(e.getMessage());
    }
  }

  private IllegalStateException abandon(String reason) {
    try {
      if (!lease.isLost()) {
        String error = bridge.call("AbandonRollout",
            Map.of("rollout", takeover.path("rollout").asText(), "reason", reason), CALL_TIMEOUT)
            .path("error").asText();
        lease.isResumable = false;
        return new IllegalStateException(DisplayText.format(error));
      }
    } catch (IOException e) {
      lease.state = TaskLease.State.RELEASED;
    }
    return new IllegalStateException("another Clouddriver continues the task");
  }
}
