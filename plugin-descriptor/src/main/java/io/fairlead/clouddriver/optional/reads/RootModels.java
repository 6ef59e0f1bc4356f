package io.fairlead.clouddriver.optional.reads;

import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** The kept models of one root, with the rows that they were built from. Requests share an instance. */
final class RootModels {
  /** The approximate heap of an instance with its collections, its key and its entry in the cache. */
  private static final int OVERHEAD_BYTES = 500;

  final Root root;
  final List<Object> models;
  final List<Dependency> dependencies;
  final Set<Integer> slots;
  final int sizeBytes;
  private final long period;
  /** A version of the slots at which the models were current. Requests may overwrite each other's value. */
  private volatile long confirmedVersion;

  RootModels(Root root, List<Object> models, List<Dependency> dependencies, Revisions revisions, int bytesPerRow) {
    this.root = root;
    this.models = List.copyOf(models);
    this.dependencies = List.copyOf(dependencies);
    slots = dependencies.stream().map(row -> Revisions.slotOf(row.id)).collect(Collectors.toUnmodifiableSet());

    long rowBytes = dependencies.stream().mapToLong(row -> bytesPerRow + row.sizeBytes()).sum();
    sizeBytes = (int) Math.min(Integer.MAX_VALUE, OVERHEAD_BYTES + rowBytes);

    period = revisions.periodOf(root.account);
    confirm(revisions);
  }

  /** Reports whether the models must be rebuilt regardless of hashes. */
  boolean isExpired(Revisions revisions) {
    return !revisions.isTracked(root.account) || revisions.periodOf(root.account) != period;
  }

  /** Reports whether the revisions alone prove that the models are current. */
  boolean isConfirmed(Revisions revisions) {
    return revisions.versionOf(root.account, slots) == confirmedVersion;
  }

  /** Records that the dependencies were current after the request had read the revisions. */
  void confirm(Revisions revisions) {
    confirmedVersion = revisions.versionOf(root.account, slots);
  }
}
