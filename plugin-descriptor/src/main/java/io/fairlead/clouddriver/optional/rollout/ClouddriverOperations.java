package io.fairlead.clouddriver.optional.rollout;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import com.netflix.spinnaker.clouddriver.orchestration.events.OperationEvent;
import com.netflix.spinnaker.credentials.Credentials;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Reflection;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Reads Clouddriver's Kubernetes operations and their tasks. */
final class ClouddriverOperations {
  /** Matches the line with which most Kubernetes operations begin their task log. Older releases omit the account. */
  private static final Pattern OPERATION_START =
      Pattern.compile("(?:Beginning|Starting) [a-z ]{1,40} in account (.+?) ?\\.\\.\\.");

  private ClouddriverOperations() {}

  /** Returns the description of a Kubernetes operation, or null for any other operation. */
  static Object descriptionOf(Object operation) {
    Class<?> type = operation.getClass();
    if (!Clouddriver.isKubernetesClass(type) || ReflectionUtils.findField(type, "description") == null) {
      return null;
    }
    return Reflection.readField(operation, "description");
  }

  /** Returns the result of a description's getter, or null if there is no such description or getter. */
  static Object readProperty(Object description, String getter) {
    if (description == null || ReflectionUtils.findMethod(description.getClass(), getter) == null) {
      return null;
    }
    return Reflection.callGetter(description, getter);
  }

  /** Returns the account of a Kubernetes operation, or null for any other operation. */
  static String accountOf(Object operation) {
    return accountOfDescription(descriptionOf(operation));
  }

  static String accountOfDescription(Object description) {
    Object credentials = readProperty(description, "getCredentials");
    return credentials instanceof Credentials ? ((Credentials) credentials).getName() : null;
  }

  /**
   * Returns the manifests of a Kubernetes deploy or Run Job operation, or an empty list for any other operation. Orca
   * has already downloaded manifests from artifacts, and Clouddriver has expanded manifests of the kind List.
   */
  static List<Map<?, ?>> deployedManifests(Object operation) {
    Object description = descriptionOf(operation);
    boolean isDeploy = hasType(description, Clouddriver.DEPLOY_DESCRIPTION);
    if (!isDeploy && !hasType(description, Clouddriver.RUN_JOB_DESCRIPTION)) {
      return List.of();
    }
    Collection<?> listed = (Collection<?>) readProperty(description, "getManifests");
    List<Object> manifests = new ArrayList<>(Objects.requireNonNullElse(listed, List.of()));
    if (manifests.isEmpty()) {
      manifests.add(readProperty(description, "getManifest"));
    }
    return manifests.stream().filter(Map.class::isInstance).<Map<?, ?>>map(manifest -> (Map<?, ?>) manifest)
        .collect(Collectors.toList());
  }

  static boolean hasType(Object description, String className) {
    return description != null && description.getClass().getName().equals(className);
  }

  /** Returns the "versioned" setting of a deploy operation, or null if it has none. */
  static Object versionedSetting(Object operation) {
    return readProperty(descriptionOf(operation), "getVersioned");
  }

  /** Calls the method by name, because a release can narrow its return type. */
  @SuppressWarnings("unchecked")
  static Collection<OperationEvent> getEvents(AtomicOperation<?> operation) {
    Method method = ClassUtils.getMethod(AtomicOperation.class, "getEvents");
    return (Collection<OperationEvent>) ReflectionUtils.invokeMethod(method, operation);
  }

  /** Returns the accounts that the Kubernetes operations of a task have named in its log. */
  static Set<String> accountsInLog(Task task) {
    return task.getHistory().stream().map(entry -> OPERATION_START.matcher(Objects.toString(entry.getStatus(), "")))
        .filter(Matcher::matches).map(start -> start.group(1)).collect(Collectors.toSet());
  }

  /** Makes this process the owner of a task. It does nothing in releases whose Orca never checks the owner. */
  static void takeOwnership(Task task, String phase) {
    Method update = ClassUtils.getMethodIfAvailable(Task.class, "updateOwnerId", String.class, String.class);
    ClassLoader loader = Task.class.getClassLoader();
    Field id = ClassUtils.isPresent(Clouddriver.HOSTNAME, loader)
        ? ReflectionUtils.findField(ClassUtils.resolveClassName(Clouddriver.HOSTNAME, loader), "ID") : null;
    if (update != null && id != null) {
      ReflectionUtils.invokeMethod(update, task, ReflectionUtils.getField(id, null), phase);
    }
  }
}
