package io.fairlead.clouddriver.optional.rollout;

import static io.fairlead.clouddriver.optional.rollout.ClouddriverOperations.readProperty;
import static io.fairlead.clouddriver.optional.shared.Maps.asMap;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Reflection;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;

/**
 * Replaces the namespace that Clouddriver fills in, from 2026.4 on, with the default namespace of the agent
 * account or group. It compares a description with its input, so it changes nothing in other releases. Clouddriver then
 * validates that namespace, as it does for a built-in account.
 */
final class DefaultNamespaces {
  private static final List<String> TARGET_GETTERS =
      List.of("getPointCoordinates", "getAllCoordinates", "getCoordinates");

  /** Returns the protocol's {@code Account} message, or null for a built-in account. */
  private final Function<String, JsonNode> findAccount;

  DefaultNamespaces(Function<String, JsonNode> findAccount) {
    this.findAccount = findAccount;
  }

  /** Changes the description, which may be null. Throws if the operation would run in the wrong namespace. */
  void apply(Map<?, ?> input, Object description) {
    String name = ClouddriverOperations.accountOfDescription(description);
    JsonNode account = name == null ? null : findAccount.apply(name);
    if (account == null) {
      return;
    }

    String namespace = account.path("defaultNamespace").asText();
    if (ClouddriverOperations.hasType(description, Clouddriver.DEPLOY_DESCRIPTION)) {
      applyToManifests(input, description, name, namespace);
    } else if (hasFilledInTarget(input, description)) {
      requireNamespace(name, account);
      applyToTarget(description, name, namespace);
    }
  }

  /** Without a namespace, it leaves the choice to each agent. */
  private static void applyToManifests(Map<?, ?> input, Object description, String account, String namespace) {
    List<?> requested = expandLists(asList(input.get("manifests")));
    boolean hasOverride = !isBlank(input.get("namespaceOverride"));
    if (hasOverride || requested.stream().noneMatch(DefaultNamespaces::lacksNamespace)) {
      return;
    }

    List<?> converted = asList(readProperty(description, "getManifests"));
    if (converted.size() != requested.size()) {
      throw rejection(account, "this Clouddriver has added or removed manifests");
    }
    for (int i = 0; i < converted.size(); i++) {
      if (lacksNamespace(requested.get(i)) && !lacksNamespace(converted.get(i))) {
        setNamespace(converted.get(i), namespace);
      }
    }
  }

  /** Returns the manifests in the order of Clouddriver's description, in which a List is replaced by its items. */
  private static List<?> expandLists(List<?> manifests) {
    List<Object> expanded = new ArrayList<>();
    for (Object manifest : manifests) {
      if ("List".equalsIgnoreCase(String.valueOf(asMap(manifest).get("kind")))) {
        expanded.addAll(asList(asMap(manifest).get("items")));
      } else {
        expanded.add(manifest);
      }
    }
    return expanded;
  }

  private static boolean lacksNamespace(Object manifest) {
    return isBlank(metadataOf(manifest).get("namespace"));
  }

  private static void setNamespace(Object manifest, String namespace) {
    if (namespace.isEmpty()) {
      metadataOf(manifest).remove("namespace");
    } else {
      metadataOf(manifest).put("namespace", namespace);
    }
  }

  @SuppressWarnings("unchecked")
  private static Map<String, Object> metadataOf(Object manifest) {
    return (Map<String, Object>) asMap(asMap(manifest).get("metadata"));
  }

  /** Reports whether the target of an operation, such as a delete, has a namespace that the input did not specify. */
  private static boolean hasFilledInTarget(Map<?, ?> input, Object description) {
    if (!isBlank(input.get(usesRegion(description) ? "region" : "location"))) {
      return false;
    }
    return TARGET_GETTERS.stream().flatMap(getter -> readTargets(description, getter).stream())
        .anyMatch(target -> !isBlank(readProperty(target, "getNamespace")));
  }

  private static List<?> readTargets(Object description, String getter) {
    try {
      Object targets = readProperty(description, getter);
      return targets instanceof Collection ? asList(targets) : Collections.singletonList(targets);
    } catch (IllegalArgumentException | NullPointerException e) {
      return List.of(); // The operation has no such target, or one that Clouddriver rejects.
    }
  }

  /** Clouddriver fills in the namespace whenever it reads the target, so the choice cannot be left to the agents. */
  static void requireNamespace(String name, JsonNode account) {
    if (account.has("defaultNamespace")) {
      return;
    }
    if (account.path("group").asBoolean()) {
      throw new IllegalArgumentException("group " + name + ": the stage has no namespace, and the members have no "
          + "common default namespace; set a namespace that they share, or run the stage on each member's account; "
          + "nothing was changed");
    }
    throw rejection(name, "its agent has not reported it");
  }

  private static void applyToTarget(Object description, String account, String namespace) {
    try {
      Reflection.call(description, usesRegion(description) ? "setRegion" : "setLocation", namespace);
    } catch (ReflectiveOperationException e) {
      throw rejection(account, "the plugin cannot extend " + description.getClass().getName());
    }
  }

  /** Reports whether a description is that of a server group operation, which calls the namespace a region. */
  private static boolean usesRegion(Object description) {
    return readProperty(description, "getServerGroupName") != null;
  }

  private static IllegalArgumentException rejection(String account, String reason) {
    return new IllegalArgumentException("account \"" + account + "\": cannot use the account's default namespace, "
        + "because " + reason + "; set the namespace in the stage or the manifest; nothing was changed");
  }

  private static List<?> asList(Object value) {
    return value instanceof Collection ? new ArrayList<>((Collection<?>) value) : List.of();
  }

  private static boolean isBlank(Object value) {
    return Objects.toString(value, "").isBlank();
  }
}
