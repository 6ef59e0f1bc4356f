package io.fairlead.clouddriver.optional.reads;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Collects models in the form that a provider returns: a set, or sets by account. Controllers remove what the user
 * cannot read, so each request has its own collections.
 */
final class ViewResult {
  private final boolean isByAccount;
  private final Set<Object> all = new HashSet<>();
  private final Map<String, Set<Object>> byAccount = new HashMap<>();

  ViewResult(boolean isByAccount) {
    this.isByAccount = isByAccount;
  }

  /** Returns the models in a provider's result for one root. */
  static List<Object> modelsOf(Root root, Object result) {
    if (!(result instanceof Map)) {
      return List.copyOf((Set<?>) result);
    }

    Map<?, ?> byAccount = (Map<?, ?>) result;
    if (byAccount.isEmpty()) {
      return List.of();
    }
    if (!byAccount.keySet().equals(Set.of(root.account))) {
      throw new IllegalStateException("a provider returned models for an account that it did not read");
    }
    return List.copyOf((Set<?>) byAccount.get(root.account));
  }

  void add(Root root, List<Object> models) {
    if (!isByAccount) {
      all.addAll(models);
    } else if (!models.isEmpty()) {
      byAccount.computeIfAbsent(root.account, key -> new HashSet<>()).addAll(models);
    }
  }

  Object value() {
    return isByAccount ? byAccount : all;
  }
}
