package io.fairlead.clouddriver.core.base;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.StreamReadConstraints;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;

/**
 * Configures the plugin's own copy of Jackson. The build relocates that copy, so the plugin does not depend on
 * Clouddriver's JSON library, and neither library recognizes the other's annotations and trees. Pass only maps, lists
 * and scalars to Clouddriver, and convert only those of its objects that are plain beans.
 */
public final class Json {
  private Json() {}

  /** Returns a mapper that ignores unknown properties, because fields differ between releases. */
  public static ObjectMapper newMapper() {
    // One string can have a command's whole output, which only Clouddriver's heap limits for a built-in account.
    StreamReadConstraints limits = StreamReadConstraints.builder().maxStringLength(Integer.MAX_VALUE).build();
    JsonFactory factory = JsonFactory.builder().streamReadConstraints(limits).build();
    return new ObjectMapper(factory).disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);
  }
}
