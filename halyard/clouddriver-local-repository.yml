# Use this file instead of clouddriver-local.yml to have Clouddriver download the plugin at startup.
# The fairlead-plugin init container and volume are then not needed.
spinnaker:
  extensibility:
    # Halyard sets the same path, but not for Spinnaker versions such as main-latest-unvalidated.
    plugins-root-path: /opt/clouddriver/plugins
    # Halyard turns this off. Clouddriver would then start without the plugin if the repository has no usable
    # release, and would delete the cached data of the agents' accounts.
    strict-plugin-loading: true
    repositories:
      fairlead:
        enabled: true
        # Replace with the URL where you serve plugins.json and the plugin zip from dist/.
        url: https://downloads.example.com/fairlead/plugins.json
    plugins:
      Fairlead.Bridge:
        enabled: true
        version: 0.0.0-dev
        config:
          secretFile: /var/run/fairlead/secret
kubernetes:
  enabled: true
# Strict loading ignores a repository that is unreachable. This health group requires the plugin's health indicator,
# so that Clouddriver 2026.1 and later never become ready without the plugin. Delete the pod to retry the download.
# Earlier releases start without the plugin.
management:
  endpoint:
    health:
      group:
        plugin:
          include: fairlead
