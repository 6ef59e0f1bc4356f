package io.fairlead.clouddriver.optional.rollout;

import static io.fairlead.clouddriver.optional.shared.Maps.asMap;

import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.base.Subclasses;
import java.lang.reflect.Field;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.springframework.util.ReflectionUtils;

/**
 * Records the input from which Clouddriver converts each operation on a group, and converts that input again in another
 * process. The input has passed Clouddriver's preprocessors, validation and authorization, so these do not run again.
 * The bridge still checks the user's current permissions before it changes each member. The result of each conversion
 * also passes through {@link DefaultNamespaces}.
 */
final class OperationInputs {
  private static final String FIND_CONVERTER = "getAtomicOperationConverter", CONVERT = "convertOperation";
  /** Clouddriver validates and authorizes the result of this method, and then converts the input again. */
  private static final String DESCRIBE = "convertDescription";

  private final Predicate<String> isGroup;
  private final DefaultNamespaces namespaces;
  private final Map<Object, Checkpoint> checkpoints = Collections.synchronizedMap(new WeakHashMap<>());
  private volatile Object registry;

  OperationInputs(Predicate<String> isGroup, DefaultNamespaces namespaces) {
    this.isGroup = isGroup;
    this.namespaces = namespaces;
  }

  /** Wraps the converters of Clouddriver's OperationsService. {@code onWarning} receives each failure. */
  void install(Object service, Consumer<String> onWarning) {
    Field field = ReflectionUtils.findField(service.getClass(), "atomicOperationsRegistry");
    if (field == null || !field.getType().isInterface()) {
      onWarning.accept(describeFailure(service));
      return;
    }
    ReflectionUtils.makeAccessible(field);
    registry = ReflectionUtils.getField(field, service);
    Proxies.Handler handler = HookGuard.protect(registry, (method, arguments) -> {
      Object result = method.invoke(registry, arguments);
      return method.getName().equals(FIND_CONVERTER) && Clouddriver.isKubernetesClass(result.getClass())
          ? wrap(result, (String) arguments[0], onWarning) : result;
    });
    ReflectionUtils.setField(field, service, Proxies.wrap(field.getType(), handler));
  }

  /** Returns a subclass of the converter, because Clouddriver selects preprocessors by its declared return types. */
  private Object wrap(Object converter, String name, Consumer<String> onWarning) {
    try {
      return Subclasses.afterCall(converter, Set.of(DESCRIBE, CONVERT),
          (arguments, result) -> afterConversion(name, arguments[0], result));
    } catch (LinkageError | RuntimeException e) {
      onWarning.accept(describeFailure(converter) + " (" + e.getClass().getName() + ")");
      return converter;
    }
  }

  private static String describeFailure(Object bean) {
    return "the plugin cannot extend " + bean.getClass().getName() + ", so its rollouts fail when Clouddriver "
        + "restarts, and operations without a namespace can ignore defaultNamespace";
  }

  /** The result is an operation or its description. */
  private Object afterConversion(String name, Object input, Object result) {
    if (result instanceof AtomicOperation) {
      namespaces.apply(asMap(input), ClouddriverOperations.descriptionOf(result));
      record(name, input, result);
    } else {
      namespaces.apply(asMap(input), result);
    }
    return result;
  }

  @SuppressWarnings("unchecked")
  private void record(String name, Object input, Object operation) {
    String account = ClouddriverOperations.accountOf(operation);
    if (account != null && isGroup.test(account)) {
      Checkpoint checkpoint = new Checkpoint();
      checkpoint.group = account;
      checkpoint.operation = name;
      checkpoint.input = (Map<String, Object>) input;
      checkpoint.headers = RequestContext.headers();
      checkpoints.put(operation, checkpoint);
    }
  }

  /** Returns the first checkpoint of an operation, or null if its input is unknown. */
  Checkpoint take(Object operation) {
    return checkpoints.remove(operation);
  }

  /** Returns a new operation for a checkpoint. */
  Object convert(Checkpoint checkpoint) throws ReflectiveOperationException {
    return convert(checkpoint.operation, checkpoint.input);
  }

  private Object convert(String name, Map<String, Object> input) throws ReflectiveOperationException {
    Object converter = Reflection.call(registry, FIND_CONVERTER, name, Clouddriver.PROVIDER_NAME);
    Object operation = Reflection.call(converter, CONVERT, input);
    namespaces.apply(input, ClouddriverOperations.descriptionOf(operation));
    return operation;
  }

  /** Returns the operation of a checkpoint for another resource, such as "replicaSet web-v001". */
  @SuppressWarnings("unchecked")
  AtomicOperation<Object> retarget(Checkpoint checkpoint, String manifestName) {
    Map<String, Object> input = new HashMap<>(checkpoint.input);
    input.put("manifestName", manifestName);
    try {
      return (AtomicOperation<Object>) convert(checkpoint.operation, input);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("Clouddriver cannot create the operation for " + manifestName, e);
    }
  }
}
