# A user's configuration for Halyard and the Operator, reduced to Clouddriver and Gate. Tests fill in the capitals.
config:
  version: VERSION
  stats: {enabled: false}
  persistentStorage: {persistentStoreType: redis}
  deploymentEnvironment:
    customSizing:
      spin-gate: {replicas: 0}
      spin-clouddriver: {replicas: 0, requests: {cpu: 500m}}
      spin-clouddriver-caching: {replicas: 0}
      spin-clouddriver-ro: {replicas: 0}
      spin-clouddriver-ro-deck: {replicas: 0}
      spin-clouddriver-rw: {replicas: 0}
    initContainers:
      spin-clouddriver:
        # This container fails unless it runs as root.
        - {name: company-ca, image: "BUSYBOX", command: [mkdir, -p, /etc/ssl/certs]}
profiles:
  clouddriver:
    # The account with which Halyard deploys is not reachable from a pod.
    kubernetes: {accounts: []}
    # Clouddriver does not start without a client for Front50.
    services: {front50: {enabled: true}}
    sql:
      enabled: true
      cache: {enabled: true}
      connectionPools:
        default:
          default: true
          jdbcUrl: jdbc:mysql://DATABASE/clouddriver
          user: clouddriver_service
          password: password-from-base
      migration: {jdbcUrl: "jdbc:mysql://DATABASE/clouddriver", user: clouddriver_migrate}
service-settings:
  deck: {enabled: false}
  echo: {enabled: false}
  front50: {enabled: false}
  igor: {enabled: false}
  orca: {enabled: false}
  redis: {enabled: false}
  rosco: {enabled: false}
