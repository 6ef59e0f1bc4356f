package io.fairlead.clouddriver.optional.reads;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Finds IDs for the patterns that Deck, Gate and Fiat cause periodically, without scanning a table. */
final class KeySearch {
  static final String ALL_CLUSTERS = Ids.prefix(Ids.CLUSTERS) + "*:*:*";
  // Neither pattern allows an underscore, which is a wildcard in some releases.
  private static final Pattern APPLICATION_CLUSTERS =
      Pattern.compile(Pattern.quote(Ids.prefix(Ids.CLUSTERS)) + "\\*:([A-Za-z0-9.-]+):\\*");
  private static final Pattern SUBSTRING = Pattern.compile("\\*([a-z0-9 .-]*)\\*");
  /** The bridge writes this prefix and a cluster's application to the application column. */
  private static final String INDEX_VALUE_PREFIX = "fairlead:";

  private final Map<String, KeyIndex> indexes = Map.of(
      Ids.CLUSTERS, new KeyIndex(Ids.CLUSTERS, Revisions.CLUSTER_KEYS_SLOT),
      Ids.NETWORK_POLICY, new KeyIndex(Ids.NETWORK_POLICY, Revisions.NETWORK_POLICY_KEYS_SLOT));

  /** Returns the IDs that match a pattern, or nothing if Clouddriver must search for that pattern itself. */
  Optional<Set<String>> find(SqlSession session, Revisions revisions, String type, String glob) {
    if (!session.hasTable(type)) {
      return Optional.of(Set.of());
    }
    String table = session.database.rowTable(type);
    String like = glob.replace('*', '%');
    Matcher application = APPLICATION_CLUSTERS.matcher(glob);
    if (application.matches()) {
      return Optional.of(new HashSet<>(session.queryStrings(
          unindexedSql(table) + " UNION ALL SELECT id FROM " + table + " WHERE application = ? AND id LIKE ?",
          like, INDEX_VALUE_PREFIX + application.group(1), like)));
    }
    Matcher substring = SUBSTRING.matcher(glob);
    if (!substring.matches() || !type.equals(Ids.APPLICATIONS) && !indexes.containsKey(type)) {
      return Optional.empty();
    }
    String text = substring.group(1);
    Set<String> matches = new HashSet<>();
    List<String> candidates = new ArrayList<>();
    if (type.equals(Ids.APPLICATIONS)) {
      candidates.addAll(session.queryStrings(distinctIdsSql(table, session.database.isPostgres)));
    } else {
      matches.addAll(session.queryStrings(unindexedSql(table), like));
      for (KeyIndex.AccountKeys keys : indexes.get(type).refresh(session, revisions).values()) {
        if (keys.lowercaseParts.contains(text)) {
          keys.ids.forEach(id -> (id.contains(text) ? matches : candidates).add(id));
        }
      }
    }
    // The database's collation decides whether case and accents matter.
    candidates.removeIf(id -> isAscii(id) && !id.toLowerCase(Locale.ROOT).contains(text));
    session.queryIn("SELECT id FROM " + table + " WHERE id LIKE ? AND id IN", List.of(like), candidates,
        row -> matches.add(row.getString(1)));
    return Optional.of(matches);
  }

  /** Returns the IDs of all clusters by account. The unindexed rows of all accounts are also listed under "". */
  Map<String, List<String>> listClusters(SqlSession session, Revisions revisions) {
    Map<String, List<String>> ids = new HashMap<>();
    if (session.hasTable(Ids.CLUSTERS)) {
      ids.put("", session.queryStrings(unindexedSql(session.database.rowTable(Ids.CLUSTERS)),
          ALL_CLUSTERS.replace('*', '%')));
      indexes.get(Ids.CLUSTERS).refresh(session, revisions).forEach((account, keys) -> ids.put(account, keys.ids));
    }
    return ids;
  }

  private static String unindexedSql(String table) {
    return "SELECT id FROM " + table + " WHERE application IS NULL AND id LIKE ?";
  }

  /** Returns a query that reads one index entry for each ID. An application has a row for each of its accounts. */
  private static String distinctIdsSql(String table, boolean isPostgres) {
    return isPostgres
        ? "WITH RECURSIVE found AS (SELECT MIN(id) AS v FROM " + table + " UNION ALL SELECT (SELECT MIN(id) FROM "
            + table + " WHERE id > v) FROM found WHERE v IS NOT NULL) SELECT v FROM found WHERE v IS NOT NULL"
        : "SELECT id FROM " + table + " GROUP BY id";
  }

  private static boolean isAscii(String text) {
    return text.getBytes(StandardCharsets.UTF_8).length == text.length();
  }
}
