# The settings of the official distribution that affect Kubernetes accounts, or without which Clouddriver does not start.
server.port: 7002
server.compression.enabled: true

redis.connection: ${services.redis.baseUrl:redis://localhost:6379}
redis.scheduler: default
services.front50.baseUrl: http://localhost:8080
management.health.elasticsearch.enabled: false

default.account.env: default
default.legacyServerPort: -1
operations.security.onMissingSecuredCheck: WARN
operations.security.onMissingValidator: WARN

kubernetes.enabled: false
kubernetes.customResourceStatus.enabled: false
kubernetes.v2.applyAppLabels: true
kubernetes.v2.applyProvenanceAnnotations: false

# Spring Boot 4 would use Jackson 3. Responses have sorted keys with either version.
spring.http.converters.preferred-json-mapper: jackson2
spring.jackson: &sorted
  mapper.SORT_PROPERTIES_ALPHABETICALLY: true
  serialization.ORDER_MAP_ENTRIES_BY_KEYS: true
spring.jackson2: *sorted
---
# The replicas of a split Clouddriver that serve requests do not poll.
spring.config.activate.on-profile: ro | rw
caching.writeEnabled: false
---
spring.config.activate.on-profile: ro
redis.connection: ${services.redisRo.baseUrl:${services.redis.baseUrl}}
