# ~/.hal/default/profiles/clouddriver-local.yml: what Clouddriver is told. If you have this file already, merge these keys into it.
spinnaker:
  extensibility:
    plugins:
      Fairlead.Bridge:
        enabled: true
        config:
          secretFile: /var/run/fairlead/secret
kubernetes:
  enabled: true
