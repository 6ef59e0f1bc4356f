# The settings of the official distribution that affect Kubernetes accounts, or without which Fiat does not start.
server.port: 7003
logging.config: classpath:logback-defaults.xml
redis.connection: ${services.redis.baseUrl:redis://localhost:6379}
okHttpClient.retries.maxElapsedBackoffMs: 5000
