# The team's database.
sql:
  enabled: true
  cache: {enabled: true}
  migration: {user: cd_migrate, password: password-from-profile, jdbcUrl: "jdbc:mysql://mysql/cd"}
spinnaker:
  extensibility:
    # Halyard sets the same path, but not for Spinnaker versions such as main-latest-unvalidated.
    plugins-root-path: /opt/clouddriver/plugins
    plugins:
      Fairlead.Bridge:
        enabled: true
        config:
          secretFile: /var/run/fairlead/secret
kubernetes:
  enabled: true
