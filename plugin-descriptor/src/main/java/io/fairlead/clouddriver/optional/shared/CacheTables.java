package io.fairlead.clouddriver.optional.shared;

import java.util.List;

/** What the part {@code reads} knows about the tables of Clouddriver's SQL cache. The defaults know nothing. */
public interface CacheTables {
  CacheTables UNKNOWN = new CacheTables() {};

  /** Reports whether a type is known to have no table. */
  default boolean isTableMissing(String type) {
    return false;
  }

  /** Throws if Clouddriver is known to be unable to read the rows or the links of any of the types. */
  default void checkTables(List<String> types) {}
}
