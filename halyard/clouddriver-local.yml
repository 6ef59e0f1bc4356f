# Copy to ~/.hal/default/profiles/clouddriver-local.yml. If that file exists, merge these settings into it.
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
