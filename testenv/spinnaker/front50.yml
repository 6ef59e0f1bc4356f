# The settings of the official distribution that affect Kubernetes accounts, or without which Front50 does not start.
server.port: 8080
spring.http.converters.preferred-json-mapper: jackson2
spinnaker.redis: {enabled: false, host: localhost, port: 6379}
management.health.redis.enabled: ${spinnaker.redis.enabled}
