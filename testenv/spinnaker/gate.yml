# The settings of the official distribution that affect Kubernetes accounts, or without which Gate does not start.
server.port: 8084
server.compression.enabled: true

redis.connection: ${services.redis.baseUrl:redis://localhost:6379}
spring.session.store-type: redis
spring.mvc.pathmatch.matching-strategy: ANT_PATH_MATCHER
spring.jackson: &sorted
  mapper.SORT_PROPERTIES_ALPHABETICALLY: true
  serialization.ORDER_MAP_ENTRIES_BY_KEYS: true
spring.jackson2: *sorted

services:
  clouddriver: {baseUrl: "http://localhost:7002"}
  deck: {baseUrl: "http://localhost:9000"}
  echo: {enabled: true, baseUrl: "http://localhost:8089"}
  fiat: {enabled: false}
  front50: {baseUrl: "http://localhost:8080"}
  igor: {enabled: false}
  kayenta: {enabled: false, baseUrl: "http://localhost:8090"}
  keel: {enabled: false, baseUrl: "http://localhost:8087"}
  orca: {baseUrl: "http://localhost:8083"}
  rosco: {enabled: true, baseUrl: "http://localhost:8087"}
mcp.server.enabled: false
spring.ai.mcp.server.protocol: STREAMABLE
# Gate needs an address for Slack. No test may reach the real one.
slack.baseUrl: http://localhost:1/
