package com.netflix.spinnaker.clouddriver.kubernetes;

import com.netflix.spinnaker.clouddriver.search.SearchResultSet;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Has the method of SearchProvider that SearchController calls. */
public interface FakeSearchProvider {
  SearchResultSet search(String query, List<String> types, Integer page, Integer pageSize, Map<String, String> filters);

  /** Returns a provider whose class is in the Kubernetes package. Each Deployment is "account/namespace/name". */
  static FakeSearchProvider of(String... deployments) {
    return (query, types, page, pageSize, filters) -> SearchResultSet.builder().results(
        Stream.of(deployments).limit(pageSize).map(path -> path.split("/")).map(parts -> Map.<String, Object>of(
            "kubernetesKind", "deployment", "account", parts[0], "namespace", parts[1], "name", parts[2]))
            .collect(Collectors.toList())).build();
  }
}
