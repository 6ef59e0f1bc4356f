# Copy to ~/.hal/default/profiles/clouddriver-local.yml. If that file exists, merge these settings into it.
spinnaker:
  extensibility:
    plugins:
      Fairlead.Bridge:
        enabled: true
        config:
          secretFile: /var/run/fairlead/secret
kubernetes:
  enabled: true
