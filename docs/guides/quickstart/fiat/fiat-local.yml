auth.group-membership:
  service: file
  file.path: /opt/spinnaker/config/users.yml
# Fiat's role sync needs Redis, which spinnaker-kustomize does not configure for Fiat.
redis.connection: redis://redis:6379
# There are no CI servers to authorize, so Fiat does not have to wait for Igor.
services.igor.enabled: false
