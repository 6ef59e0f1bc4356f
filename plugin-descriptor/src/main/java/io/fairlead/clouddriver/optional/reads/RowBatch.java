package io.fairlead.clouddriver.optional.reads;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.fairlead.clouddriver.core.base.Json;
import java.io.IOException;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Rows of one type, merged with their links as in Clouddriver's SqlCache. Links are read when a provider first asks
 * for one, for the whole batch. An application links to resources in the whole fleet, so its links are read by type.
 */
final class RowBatch {
  private static final ObjectMapper JSON = Json.newMapper();

  private final SqlSession session;
  private final String type;
  private final boolean needsHashes;
  private final Map<String, Row> rows = new LinkedHashMap<>();
  private final Set<String> loadedLinkTypes = new HashSet<>();

  /** needsHashes must be true if a row may become a {@link Dependency}. */
  RowBatch(SqlSession session, String type, Collection<String> ids, boolean needsHashes) {
    this.session = session;
    this.type = type;
    this.needsHashes = needsHashes;
    if (ids.isEmpty() || !session.hasTable(type)) {
      return;
    }
    Set<String> applicationBodies = new HashSet<>(); // All agent accounts store the same body.
    session.queryIn("SELECT body FROM " + session.database.rowTable(type) + " WHERE id IN", List.of(), ids, row -> {
      String body = row.getString(1);
      if (!type.equals(Ids.APPLICATIONS) || applicationBodies.add(body)) {
        addBody(body);
      }
    });
  }

  Collection<Row> rows() {
    return Collections.unmodifiableCollection(rows.values());
  }

  /** Adds the IDs of a type that the rows refer to. */
  void collectRelated(String relatedType, Set<String> ids) {
    loadLinks(relatedType);
    rows.values().forEach(row -> ids.addAll(row.related.getOrDefault(relatedType, List.of())));
  }

  @SuppressWarnings("unchecked")
  private void addBody(String text) {
    Map<String, Object> body;
    try {
      body = JSON.readValue(text, Map.class);
    } catch (IOException e) { // The cause would quote the body.
      throw new IllegalStateException("a cached row of type " + type + " is not valid JSON");
    }
    Row row = rows.computeIfAbsent((String) body.get("id"), Row::new);
    if (needsHashes) {
      row.hash.addBody(text);
    }
    ((Map<String, Object>) body.get("attributes")).forEach(row.attributes::putIfAbsent);
    ((Map<String, List<String>>) body.get("relationships"))
        .forEach((key, ids) -> row.relatedOfType(key.split(":", 2)[0]).addAll(ids));
  }

  private boolean readsLinksByType(String relatedType) {
    if (type.equals(Ids.APPLICATIONS)) {
      return true;
    }
    // Deck's periodic search asks for one type. A hash must count each link once, so it needs all links in one read.
    boolean isFirstType = loadedLinkTypes.isEmpty() || loadedLinkTypes.contains(relatedType);
    return type.equals(Ids.CLUSTERS) && !needsHashes && isFirstType;
  }

  private void loadLinks(String relatedType) {
    boolean byType = readsLinksByType(relatedType);
    if (loadedLinkTypes.add(byType ? relatedType : "")) {
      String sql = "SELECT id, rel_type, rel_id FROM " + session.database.linkTable(type)
          + (byType ? " WHERE rel_type = ? AND id IN" : " WHERE id IN");
      session.queryIn(sql, byType ? List.of(relatedType) : List.of(), rows.keySet(), link -> {
        Row row = rows.get(link.getString(1));
        if (row != null) { // The collation also finds IDs that differ in case.
          row.addLink(link.getString(2), link.getString(3));
        }
      });
    }
  }

  final class Row {
    final String id;
    final Map<String, Object> attributes = new HashMap<>();
    private final Map<String, Collection<String>> related = new HashMap<>();
    private final RowHash hash = new RowHash();

    private Row(String id) {
      this.id = id;
    }

    RowBatch batch() {
      return RowBatch.this;
    }

    /** Returns the IDs of a type that the row refers to, or null if the row has no such relationship. */
    Collection<String> relatedIds(String relatedType) {
      loadLinks(relatedType);
      return related.get(relatedType);
    }

    Dependency toDependency(Set<String> linkTypes) {
      return new Dependency(type, id, linkTypes, hash);
    }

    private void addLink(String relatedType, String relatedId) {
      relatedOfType(relatedType).add(relatedId);
      if (needsHashes) {
        hash.addLink(relatedType, relatedId);
      }
    }

    private Collection<String> relatedOfType(String relatedType) {
      return related.computeIfAbsent(relatedType, key -> new LinkedHashSet<>());
    }
  }
}
