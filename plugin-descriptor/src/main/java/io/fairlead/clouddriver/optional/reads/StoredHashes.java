package io.fairlead.clouddriver.optional.reads;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/** The current hashes of the rows that some models depend on. Reading them transfers no bodies. */
final class StoredHashes {
  /** A scan costs a round trip, but MariaDB scans about six adjacent rows in the time of one lookup. */
  private static final int MIN_IDS_PER_SCAN = 50, MAX_SCANNED_ROWS_PER_ID = 3;

  /** Has only the rows that exist. */
  private final Map<String, RowHash> hashesById = new HashMap<>();

  StoredHashes(SqlSession session, Collection<Dependency> dependencies) {
    dependencies.stream().collect(Collectors.groupingBy(dependency -> dependency.type))
        .forEach((type, rows) -> read(session, type, rows));
  }

  boolean isUnchanged(Dependency dependency) {
    RowHash current = hashesById.get(dependency.id);
    return current != null && dependency.matches(current);
  }

  private void read(SqlSession session, String type, List<Dependency> rows) {
    if (!session.hasTable(type)) {
      return;
    }

    Set<String> ids = new LinkedHashSet<>();
    Set<String> idsWithLinks = new LinkedHashSet<>();
    for (Dependency row : rows) {
      ids.add(row.id);
      if (!row.linkTypes.isEmpty()) {
        idsWithLinks.add(row.id);
      }
    }

    readBodyHashes(session, type, ids);
    readLinks(session, type, idsWithLinks);
  }

  private void readBodyHashes(SqlSession session, String type, Set<String> ids) {
    String select = "SELECT id, body_hash FROM " + session.database.rowTable(type);
    for (List<String> neighbors : ids.stream().collect(Collectors.groupingBy(Ids::withoutName)).values()) {
      if (neighbors.size() >= MIN_IDS_PER_SCAN) {
        scan(session, select, new HashSet<>(neighbors));
      }
    }

    // A scan can also miss rows, because the database sorts IDs by its own collation.
    List<String> unread = ids.stream().filter(id -> !hashesById.containsKey(id)).collect(Collectors.toList());
    session.queryIn(select + " WHERE id IN", List.of(), unread, row -> add(row.getString(1), row.getString(2)));
  }

  /** Reads the range of the primary key that has the IDs. It adds nothing if other rows fill most of that range. */
  private void scan(SqlSession session, String select, Set<String> ids) {
    int limit = MAX_SCANNED_ROWS_PER_ID * ids.size();
    List<Map.Entry<String, String>> rows = new ArrayList<>();
    session.query(select + " WHERE id BETWEEN ? AND ? ORDER BY id LIMIT " + limit,
        List.of(Collections.min(ids), Collections.max(ids)),
        row -> rows.add(Map.entry(row.getString(1), String.valueOf(row.getString(2)))));
    if (rows.size() == limit) {
      return; // An ID can have several rows, and the limit may have cut some of them off.
    }
    rows.stream().filter(row -> ids.contains(row.getKey())).forEach(row -> add(row.getKey(), row.getValue()));
  }

  private void add(String id, String storedHash) {
    hashesById.computeIfAbsent(id, key -> new RowHash()).addStoredHash(storedHash);
  }

  private void readLinks(SqlSession session, String type, Set<String> ids) {
    String linksSql = "SELECT id, rel_type, rel_id FROM " + session.database.linkTable(type) + " WHERE id IN";
    session.queryIn(linksSql, List.of(), ids, link -> {
      RowHash hash = hashesById.get(link.getString(1));
      if (hash != null) {
        hash.addLink(link.getString(2), link.getString(3));
      }
    });
  }
}
