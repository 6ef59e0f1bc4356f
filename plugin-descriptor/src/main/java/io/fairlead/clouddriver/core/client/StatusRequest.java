package io.fairlead.clouddriver.core.client;

import java.util.HashMap;
import java.util.Map;

/** The protocol's {@code GetStatusRequest} and its HTTP headers, while the core and the parts fill them in. */
public final class StatusRequest {
  public final Map<String, String> headers = new HashMap<>();
  /** The fields of the protocol's {@code SelfCheck}. */
  public final Map<String, Object> selfCheck = new HashMap<>();
  /** The fields of the request. */
  public final Map<String, Object> message = new HashMap<>(Map.of("selfCheck", selfCheck));
}
