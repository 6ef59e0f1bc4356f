package io.fairlead.clouddriver.core.base;

import java.util.LinkedHashMap;
import java.util.Map;

/** A map that evicts its least recently used entry when it is full. It is not thread-safe. */
public final class BoundedMap<K, V> extends LinkedHashMap<K, V> {
  public static final int MAX_ENTRIES = 10_000;

  private final int maxEntries;

  public BoundedMap() {
    this(MAX_ENTRIES);
  }

  public BoundedMap(int maxEntries) {
    super(16, 0.75f, true);
    this.maxEntries = maxEntries;
  }

  @Override
  protected boolean removeEldestEntry(Map.Entry<K, V> eldest) {
    return size() > maxEntries;
  }
}
