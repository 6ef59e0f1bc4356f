package io.fairlead.clouddriver.rollout;

import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.credentials.Credentials;
import io.fairlead.clouddriver.core.Clouddriver;
import io.fairlead.clouddriver.core.Reflection;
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

  /** Returns the account of a Kubernetes operation, or null for any other operation. */
  static String accountOf(Object operation) {
    Field field = Clouddriver.isKubernetesClass(operation.getClass())
        ? ReflectionUtils.findField(operation.getClass(), "description") : null;
    Method getter = field == null ? null : ReflectionUtils.findMethod(field.getType(), "getCredentials");
    if (getter == null) {
      return null;
    }
    ReflectionUtils.makeAccessible(field);
    Object credentials = ReflectionUtils.invokeMethod(getter, ReflectionUtils.getField(field, operation));
    return credentials instanceof Credentials ? ((Credentials) credentials).getName() : null;
  }

  /**
   * Returns the manifests of a Kubernetes deploy or Run Job operation, or an empty list for any other operation. Orca
   * has already downloaded manifests from artifacts, and Clouddriver has expanded manifests of the kind List.
   */
  static List<Map<?, ?>> deployedManifests(Object operation) {
    Field field = ReflectionUtils.findField(operation.getClass(), "description");
    String type = field == null ? "" : field.getType().getName();
    if (!type.equals(Clouddriver.DEPLOY_DESCRIPTION) && !type.equals(Clouddriver.RUN_JOB_DESCRIPTION)) {
      return List.of();
    }
    ReflectionUtils.makeAccessible(field);
    Object description = ReflectionUtils.getField(field, operation);
    List<Object> manifests = new ArrayList<>();
    if (ClassUtils.hasMethod(field.getType(), "getManifests")) {
      Collection<?> listed = (Collection<?>) Reflection.callGetter(description, "getManifests");
      manifests.addAll(Objects.requireNonNullElse(listed, List.of()));
    }
    if (manifests.isEmpty() && ClassUtils.hasMethod(field.getType(), "getManifest")) {
      manifests.add(Reflection.callGetter(description, "getManifest"));
    }
    return manifests.stream().filter(Map.class::isInstance).<Map<?, ?>>map(manifest -> (Map<?, ?>) manifest)
        .collect(Collectors.toList());
  }

  /** Returns the "versioned" setting of a deploy operation, or null if it has none. */
  static Object versionedSetting(Object operation) {
    Field field = ReflectionUtils.findField(operation.getClass(), "description");
    if (field == null || !ClassUtils.hasMethod(field.getType(), "getVersioned")) {
      return null;
    }
    ReflectionUtils.makeAccessible(field);
    return Reflection.callGetter(ReflectionUtils.getField(field, operation), "getVersioned");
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
