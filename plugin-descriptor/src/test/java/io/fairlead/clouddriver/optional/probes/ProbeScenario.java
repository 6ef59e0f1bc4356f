package io.fairlead.clouddriver.optional.probes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.cats.cache.DefaultCacheData;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import com.netflix.spinnaker.cats.provider.ProviderRegistry;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.optional.reads.ReadsPart;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.function.Executable;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;

/** Reads the cache as the probe does. NarrowedCacheTest runs it with a recompiled Cache interface. */
public class ProbeScenario implements Executable {
  @Override
  public void execute() throws Exception {
    ProviderCache cache = Proxies.wrap(ProviderCache.class, (method, arguments) -> {
      if (method.getName().equals("getAll")) {
        return Set.of(new DefaultCacheData("marker", Map.of("sequence", 7), Map.of()));
      }
      return ((Collection<?>) arguments[1]).stream().filter("stored"::equals).collect(Collectors.toSet());
    });
    DefaultListableBeanFactory beans = new DefaultListableBeanFactory();
    beans.registerSingleton("registry", Proxies.wrap(ProviderRegistry.class, (method, arguments) -> cache));
    Clouddriver clouddriver = new Clouddriver(beans);
    CacheSource source = new CacheSource(beans, clouddriver, types -> ReadsPart.checkTables(clouddriver, types));

    assertTrue(source.hasCacheRow("pod", "stored"));
    assertFalse(source.hasCacheRow("pod", "missing"));
    assertEquals(Map.of("marker", 7L), source.readMarkers("probe", List.of()));
  }
}
