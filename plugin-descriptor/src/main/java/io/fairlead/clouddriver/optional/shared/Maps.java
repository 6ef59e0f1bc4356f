package io.fairlead.clouddriver.optional.shared;

import java.util.Map;

/** Reads the untyped maps of manifests. */
public final class Maps {
  private Maps() {}

  /** Returns the value if it is a map, or else an empty map. */
  public static Map<?, ?> asMap(Object value) {
    return value instanceof Map ? (Map<?, ?>) value : Map.of();
  }
}
