package io.fairlead.clouddriver.optional.reads;

import java.util.Set;

/** A row that a model was built from. */
final class Dependency {
  /** The approximate heap of an instance, without the characters of its ID. */
  private static final int OVERHEAD_BYTES = 80;

  final String type;
  final String id;
  /** The relationships that the provider asked for, including the empty ones. Other links cannot affect the model. */
  final Set<String> linkTypes;
  private final long hash;

  Dependency(String type, String id, Set<String> linkTypes, RowHash hash) {
    this.type = type;
    this.id = id;
    this.linkTypes = linkTypes;
    this.hash = hash.valueFor(linkTypes);
  }

  boolean matches(RowHash current) {
    return current.valueFor(linkTypes) == hash;
  }

  int sizeBytes() {
    return OVERHEAD_BYTES + id.length();
  }
}
