package io.fairlead.clouddriver.optional.reads;

import com.netflix.spinnaker.cats.cache.CacheData;
import java.util.AbstractMap;
import java.util.Collection;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;

/** A row as a provider sees it. A function finds the related IDs of a type, when the provider asks for that type. */
final class ProviderRow implements CacheData {
  private final String id;
  private final Map<String, Object> attributes;
  private final Function<String, Collection<String>> relatedIds;

  ProviderRow(String id, Map<String, Object> attributes, Function<String, Collection<String>> relatedIds) {
    this.id = id;
    this.attributes = attributes;
    this.relatedIds = relatedIds;
  }

  @Override
  public String getId() {
    return id;
  }

  @Override
  public int getTtlSeconds() {
    throw new UnsupportedOperationException("fast reads have no TTLs");
  }

  @Override
  public Map<String, Object> getAttributes() {
    return attributes;
  }

  @Override
  public Map<String, Collection<String>> getRelationships() {
    return new AbstractMap<>() {
      @Override
      public Collection<String> get(Object relatedType) {
        return relatedIds.apply((String) relatedType);
      }

      @Override
      public Set<Entry<String, Collection<String>>> entrySet() {
        throw new UnsupportedOperationException("fast reads cannot list all relationships of a row");
      }
    };
  }
}
