package io.fairlead.clouddriver.optional.reads;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/** Identifies the content of a row and its links. The order in which they are added does not matter. */
final class RowHash {
  private static final int HEX_DIGITS = 16, HEX_RADIX = 16;
  private static final long FNV_PRIME = 0x100000001b3L;

  private long bodies;
  private final Map<String, Long> linksByType = new HashMap<>();

  /**
   * Adds a body that a model is built from. The stored hash would not identify the body, because the bridge repairs a
   * damaged body without changing that hash.
   */
  void addBody(String body) {
    try {
      byte[] digest = MessageDigest.getInstance("SHA-256").digest(body.getBytes(StandardCharsets.UTF_8));
      bodies += ByteBuffer.wrap(digest).getLong();
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }

  /** Adds a body by its body_hash column, in which a bridge stores the SHA-256. Other values match no body. */
  void addStoredHash(String hex) {
    try {
      bodies += Long.parseUnsignedLong(String.valueOf(hex), 0, HEX_DIGITS, HEX_RADIX);
    } catch (NumberFormatException | IndexOutOfBoundsException e) {
      bodies++;
    }
  }

  void addLink(String relatedType, String relatedId) {
    long hash = relatedType.hashCode();
    for (int i = 0; i < relatedId.length(); i++) {
      hash = (hash ^ relatedId.charAt(i)) * FNV_PRIME;
    }
    linksByType.merge(relatedType, Revisions.mix(0, hash), Long::sum);
  }

  /** Returns the hash of the body and of the links to the given types. */
  long valueFor(Set<String> linkTypes) {
    long value = bodies;
    for (String type : linkTypes) {
      value += linksByType.getOrDefault(type, 0L);
    }
    return value;
  }
}
