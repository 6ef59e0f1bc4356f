# The settings of the official distribution that affect Kubernetes accounts, or without which Orca does not start.
server.port: 8083
logging.config: classpath:logback-defaults.xml
spring.http.converters.preferred-json-mapper: jackson2

redis.connection: ${services.redis.baseUrl:redis://localhost:6379}
keiko.queue.fillExecutorEachCycle: true
keiko.queue.redis.queueName: orca.task.queue
keiko.queue.redis.deadLetterQueueName: orca.task.deadLetterQueue

# These are three earlier names of Clouddriver.
kato.baseUrl: &clouddriver ${services.clouddriver.baseUrl:http://localhost:7002}
mort.baseUrl: *clouddriver
oort.baseUrl: *clouddriver
bakery: {enabled: true, baseUrl: "${services.rosco.baseUrl:http://localhost:8087}"}
echo: {enabled: true, baseUrl: "${services.echo.baseUrl:http://localhost:8089}"}
front50: {enabled: true, baseUrl: "${services.front50.baseUrl:http://localhost:8080}"}
igor: {enabled: true, baseUrl: "${services.igor.baseUrl:http://localhost:8088}"}
kayenta: {enabled: "${services.kayenta.enabled:false}", baseUrl: "${services.kayenta.baseUrl:http://localhost:8090}"}

default.bake.account: default
default.securityGroups: []
default.vpc.securityGroups: []
tasks.executionWindow.timezone: ${global.spinnaker.timezone:America/Los_Angeles}

# Orca repeats a request that submits an operation if Clouddriver fails.
resilience4j.retry.instances:
  default: {maxRetryAttempts: 2, waitDuration: 10s, enableExponentialBackoff: false}
  katoRetrofitServiceWriter.retryExceptions: [com.netflix.spinnaker.kork.retrofit.exceptions.SpinnakerServerException]
