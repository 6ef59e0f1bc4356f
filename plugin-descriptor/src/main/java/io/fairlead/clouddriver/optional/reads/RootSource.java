package io.fairlead.clouddriver.optional.reads;

import com.netflix.spinnaker.cats.cache.CacheData;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/** Shows a provider a view with a single root, and records the rows and relationships that the provider reads. */
final class RootSource implements RowSource {
  private final Root root;
  private final Request request;
  private final RowLoader loader;
  /** The relationships that the provider has asked each row for. */
  private final Map<RowBatch.Row, Set<String>> linkTypesByRow = new LinkedHashMap<>();
  private boolean hasMissingRows;

  RootSource(Root root, Request request, RowLoader loader) {
    this.root = root;
    this.request = request;
    this.loader = loader;
  }

  @Override
  public Collection<String> findIds(String type, String glob) {
    return rootIds(type);
  }

  @Override
  public Collection<CacheData> getRows(String type, Collection<String> ids) {
    if (ids.isEmpty()) {
      return List.of();
    }
    if (type.equals(Ids.APPLICATIONS)) {
      return request.getRows(type, ids).stream()
          .map(application -> new ProviderRow(application.getId(), application.getAttributes(), this::rootIds))
          .collect(Collectors.toList());
    }

    Set<String> distinctIds = new LinkedHashSet<>(ids);
    Collection<RowBatch.Row> rows = loader.getRows(type, distinctIds);
    if (rows.size() < distinctIds.size()) {
      hasMissingRows = true;
    }
    return rows.stream().map(this::track).collect(Collectors.toList());
  }

  /** Reports whether a revision of the root's account changes with everything that the provider has read. */
  boolean isCoveredByRevisions() {
    if (!request.revisions.isTracked(root.account)) {
      return false;
    }
    if (hasMissingRows) {
      return false; // During a restore, rows can return without a revision.
    }
    return linkTypesByRow.keySet().stream().allMatch(row -> Ids.account(row.id).equals(root.account));
  }

  List<Dependency> dependencies() {
    List<Dependency> dependencies = new ArrayList<>();
    linkTypesByRow.forEach((row, linkTypes) -> dependencies.add(row.toDependency(loader.share(linkTypes))));
    return dependencies;
  }

  private Collection<String> rootIds(String type) {
    return type.equals(root.type) ? List.of(root.id) : List.of();
  }

  private CacheData track(RowBatch.Row row) {
    Set<String> linkTypes = linkTypesByRow.computeIfAbsent(row, key -> new HashSet<>());
    return new ProviderRow(row.id, row.attributes, relatedType -> {
      linkTypes.add(relatedType);
      return loader.follow(row, relatedType);
    });
  }
}
