package io.fairlead.clouddriver.core;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.client.StatusRequest;
import java.lang.reflect.InvocationTargetException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Calls the optional parts in the order in which they were added, and isolates their failures.
 *
 * <p>A part that is absent, or that throws while it is created, is skipped and leaves nothing behind. If a later call
 * throws, only that call is skipped, because the hooks that the part has installed cannot be removed. {@link HookGuard}
 * bypasses them if their code cannot be linked. Each case is logged, and becomes a self-check warning.
 */
public final class Parts implements Part {
  private static final Logger log = LoggerFactory.getLogger(Parts.class);

  /** Creates a part. */
  public interface Factory {
    /** Returns nothing if the jar does not contain the part. */
    Optional<Part> create(PartContext context) throws Exception;
  }

  /** The state of one part. */
  final class Slot {
    private final String name;
    private final String impact;
    private final HookGuard hooks = new HookGuard(error -> reportFailure("serve a request", error));
    /** This is null unless the part was created. */
    private volatile Part part;

    private Slot(String name, String impact) {
      this.name = name;
      this.impact = impact;
    }

    boolean isWorking() {
      return part != null && !hasFailed(name);
    }

    void markFailed() {
      failedParts.add(name);
    }

    /** Runs a call, and reports its failure instead of throwing. {@code action} completes "failed to". */
    void guard(Supplier<String> action, HookGuard.Call call) {
      try {
        hooks.callPart(call);
      } catch (Exception | LinkageError e) {
        reportFailure(action.get(), e);
      }
    }

    /** Reports only the first failure as a warning, because a part can fail for every bean and every command. */
    private void reportFailure(String action, Throwable failure) {
      if (!failedParts.add(name)) {
        log.debug("Fairlead: part \"{}\" failed to {}", name, action, failure);
        return;
      }

      Throwable cause = failure instanceof InvocationTargetException ? failure.getCause() : failure;
      log.error("Fairlead: part \"{}\" failed to {}", name, action, cause);
      // The message of any other failure could quote credentials.
      String reason = cause instanceof LinkageError ? cause.toString() : cause.getClass().getName();
      selfCheck.addWarning("the plugin's part \"" + name + "\" failed to " + action + " (" + reason
          + "); without that part, " + impact);
    }
  }

  private final SelfCheck selfCheck;
  private final List<Slot> slots = new CopyOnWriteArrayList<>();
  private final List<String> absentParts = new CopyOnWriteArrayList<>();
  private final Set<String> failedParts = ConcurrentHashMap.newKeySet();
  /** The objects that parts provide to later parts, by type. */
  private final Map<Class<?>, Object> provided = new ConcurrentHashMap<>();

  public Parts(SelfCheck selfCheck) {
    this.selfCheck = selfCheck;
  }

  /** Creates a part, and registers its beans. {@code impact} describes what does not work without the part. */
  public void add(String name, String impact, Core core, Factory factory) {
    Slot slot = new Slot(name, impact);
    slot.guard(() -> "load", () -> {
      PartContext context = new PartContext(core, slot, provided);
      Optional<Part> part = factory.create(context);
      if (part.isEmpty()) {
        log.warn("Fairlead: the jar has no part \"{}\", so {}", name, impact);
        absentParts.add(name);
        return;
      }

      context.commit();
      slot.part = part.get();
      slots.add(slot);
    });
  }

  /** Reports whether a part has failed. A part that the jar does not contain has not. */
  public boolean hasFailed(String name) {
    return failedParts.contains(name);
  }

  private void callEach(Supplier<String> action, Consumer<Part> call) {
    for (Slot slot : slots) {
      slot.guard(action, () -> call.accept(slot.part));
    }
  }

  @Override
  public void extend(Object bean) {
    callEach(() -> "extend " + bean.getClass().getName(), part -> part.extend(bean));
  }

  @Override
  public Object wrap(Object bean) {
    AtomicReference<Object> wrapped = new AtomicReference<>(bean);
    callEach(() -> "wrap " + bean.getClass().getName(),
        part -> wrapped.set(Objects.requireNonNull(part.wrap(wrapped.get()))));
    return wrapped.get();
  }

  @Override
  public void reportMissingHooks() {
    if (!absentParts.isEmpty()) {
      // All absent parts share one warning, because the bridge keeps only ten.
      selfCheck.addWarning("the plugin's jar lacks these optional parts: " + String.join(", ", absentParts)
          + "; Clouddriver's log shows what does not work without each");
    }
    callEach(() -> "check its hooks", Part::reportMissingHooks);
  }

  @Override
  public void addToCommand(String account, boolean isReadOnly, Map<String, Object> request) {
    callEach(() -> "prepare a command", part -> part.addToCommand(account, isReadOnly, request));
  }

  @Override
  public void addToStatus(StatusRequest request) {
    callEach(() -> "report its status", part -> part.addToStatus(request));
  }

  @Override
  public void onStatus(JsonNode status) {
    callEach(() -> "read the bridge's status", part -> part.onStatus(status));
  }
}
