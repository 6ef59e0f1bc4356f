# These settings are merged into Clouddriver's configuration.
kubernetes:
  enabled: true
spinnaker:
  extensibility:
    plugins-root-path: /opt/clouddriver/lib/plugins
    plugins:
      Fairlead.Bridge:
        enabled: true
        config:
          bridge: https://fairlead-bridge:9092
          certificateFile: /etc/fairlead-plugin/tls.crt
          keyFile: /etc/fairlead-plugin/tls.key
          caFile: /etc/fairlead-plugin/ca.crt
          # Stores the last known account list, so that Clouddriver can start without a bridge.
          stateDir: /var/run/fairlead
