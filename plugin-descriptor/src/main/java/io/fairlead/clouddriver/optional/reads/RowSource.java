package io.fairlead.clouddriver.optional.reads;

import com.netflix.spinnaker.cats.cache.CacheData;
import java.util.Collection;

/** The rows that one call of a provider sees in place of Clouddriver's cache. */
interface RowSource {
  Collection<String> findIds(String type, String glob);

  Collection<CacheData> getRows(String type, Collection<String> ids);
}
