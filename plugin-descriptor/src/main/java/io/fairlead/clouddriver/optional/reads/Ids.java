package io.fairlead.clouddriver.optional.reads;

/** Splits row IDs, which have the form {@code kubernetes.v2:CATEGORY:TYPE:ACCOUNT:SCOPE:NAME}. */
final class Ids {
  static final String APPLICATIONS = "applications", CLUSTERS = "clusters", NETWORK_POLICY = "networkPolicy";

  private Ids() {}

  /** Returns the text before the account in the IDs of a type. */
  static String prefix(String type) {
    return "kubernetes.v2:" + (type.equals(CLUSTERS) ? "logical:" : "infrastructure:") + type + ":";
  }

  static String account(String id) {
    return part(id, 3).replace(';', ':');
  }

  /** Returns a resource's namespace or a cluster's application, as it is spelled in the ID. */
  static String scope(String id) {
    return part(id, 4);
  }

  /** Returns the prefix that the IDs of one type, account and scope share. */
  static String withoutName(String id) {
    return id.substring(0, id.lastIndexOf(':'));
  }

  private static String part(String id, int index) {
    int start = 0;
    int end = -1;
    for (int i = 0; i <= index; i++) {
      start = end + 1;
      end = id.indexOf(':', start);
      if (end < 0) {
        throw new IllegalArgumentException("the cache has an ID of unknown format: " + id);
      }
    }
    return id.substring(start, end);
  }
}
