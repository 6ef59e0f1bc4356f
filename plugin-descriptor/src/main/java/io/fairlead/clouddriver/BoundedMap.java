package io.fairlead.clouddriver;

import java.util.LinkedHashMap;
import java.util.Map;

/** A map that evicts its least recently used entry when it is full. It is not thread-safe. */
final class BoundedMap<K, V> extends LinkedHashMap<K, V> {
  static final int MAX_ENTRIES = 10_000;

  private final int maxEntries;

  BoundedMap() {
    this(MAX_ENTRIES);
  }

  BoundedMap(int maxEntries) {
    super(16, 0.75f, true);
    this.maxEntries = maxEntries;
  }

  @Override
  protected boolean removeEldestEntry(Map.Entry<K, V> eldest) {
    return size() > maxEntries;
  }
}
