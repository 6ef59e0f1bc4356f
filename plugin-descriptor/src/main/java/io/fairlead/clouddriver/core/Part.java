package io.fairlead.clouddriver.core;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.client.StatusRequest;
import java.util.Map;

/**
 * An optional part of the plugin. Its constructor takes a {@link PartContext}. {@link Parts} makes all calls, so a
 * method that throws affects neither the core nor another part.
 */
public interface Part {
  /** Modifies a bean that is not initialized yet, or the credentials of an agent account that is not in use yet. */
  default void extend(Object bean) {}

  /** Returns the replacement for an initialized bean, or the bean itself. */
  default Object wrap(Object bean) {
    return bean;
  }

  /** Reports the hooks that found no bean. It runs after Clouddriver has created all beans. */
  default void reportMissingHooks() {}

  /** Adds fields to the protocol's {@code ExecuteRequest}, on the thread that runs the command. */
  default void addToCommand(String account, boolean isReadOnly, Map<String, Object> request) {}

  /** Adds to the next status request. It must not block. */
  default void addToStatus(StatusRequest request) {}

  /** Receives each {@code GetStatusResponse}. It must not block. */
  default void onStatus(JsonNode status) {}
}
