package io.fairlead.clouddriver.optional.reads;

import java.util.List;
import java.util.StringJoiner;

/** Tests cache tables with one statement that reads no rows. Clouddriver's own reads hide their errors. */
final class TableCheck {
  private TableCheck() {}

  /** Throws unless Clouddriver can read the rows and the links of all types. The list must not be empty. */
  static void run(CacheDatabase database, List<String> types) {
    StringJoiner query = new StringJoiner(" UNION ALL ");
    for (String type : types) {
      query.add("SELECT 1 FROM " + database.rowTable(type) + " WHERE 1 = 0 AND id = '' AND body = ''");
      query.add("SELECT 1 FROM " + database.linkTable(type) + " WHERE 1 = 0 AND id = '' AND rel_id = ''");
    }
    try (SqlSession session = new SqlSession(database)) {
      session.queryStrings(query.toString());
    }
  }
}
