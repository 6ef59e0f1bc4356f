# Use this file instead of clouddriver-local.yml to have Clouddriver download the plugin at startup.
# The fairlead-plugin init container and volume are then not needed.
spinnaker:
  extensibility:
    repositories:
      fairlead:
        enabled: true
        url: https://github.com/fairlead/fairlead/releases/download/v0.0.0-dev/plugins.json
    plugins:
      Fairlead.Bridge:
        enabled: true
        version: 0.0.0-dev
        config:
          secretFile: /var/run/fairlead/secret
kubernetes:
  enabled: true
