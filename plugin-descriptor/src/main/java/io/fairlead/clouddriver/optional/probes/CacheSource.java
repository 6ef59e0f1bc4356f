package io.fairlead.clouddriver.optional.probes;

import com.netflix.spinnaker.cats.cache.CacheData;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HealthIndicators;
import io.fairlead.clouddriver.optional.shared.CollectionCalls;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.springframework.beans.factory.BeanFactory;

/** Reads Clouddriver's cache and health indicators for the {@link CacheProbe}. */
final class CacheSource implements CacheProbe.Source {
  private final BeanFactory beans;
  private final Clouddriver clouddriver;
  private final Consumer<List<String>> checkTables;

  /** {@code checkTables} throws if a table of one of the given types is unreadable. */
  CacheSource(BeanFactory beans, Clouddriver clouddriver, Consumer<List<String>> checkTables) {
    this.beans = beans;
    this.clouddriver = clouddriver;
    this.checkTables = checkTables;
  }

  /**
   * Reports whether the Kubernetes provider's cache has a row. Unlike the cache's other reads, this one throws if the
   * query fails, and neither logs the failure nor reads a body.
   */
  @Override
  public boolean hasCacheRow(String type, String id) {
    List<String> ids = new ArrayList<>(List.of(id));
    return !CollectionCalls.existingIdentifiers(clouddriver.providerCache(), type, ids).isEmpty();
  }

  @Override
  public Map<String, Object> readMarkers(String type, List<String> tableTypes) {
    checkTables.accept(tableTypes);
    Map<String, Object> markers = new HashMap<>();
    for (CacheData row : CollectionCalls.getAll(clouddriver.providerCache(), type)) {
      Object sequence = row.getAttributes().get("sequence");
      if (row.getId() != null && sequence instanceof Number) { // The bridge would reject the whole report otherwise.
        markers.put(row.getId(), ((Number) sequence).longValue());
      }
    }
    return markers;
  }

  @Override
  public List<String> listFailingIndicators() {
    return HealthIndicators.listFailing(beans);
  }
}
