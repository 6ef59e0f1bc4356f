# These settings are merged into Clouddriver's configuration.
spinnaker:
  extensibility:
    plugins-root-path: /opt/clouddriver/lib/plugins
    plugins:
      Fairlead.Bridge:
        enabled: true
        config:
          secretFile: /var/run/fairlead/secret
