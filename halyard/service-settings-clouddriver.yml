# Copy to ~/.hal/default/service-settings/clouddriver.yml. If that file exists, merge these settings into it.
kubernetes:
  volumes:
    # The init container copies the plugin to this volume, which is mounted at Halyard's plugins-root-path.
    # If you use other plugins, see docs/reference/installation.md#other-plugins
    - id: fairlead-plugin
      type: emptyDir
      mountPath: /opt/clouddriver/plugins
  # imagePullSecrets: [registry]  # Also list those of Clouddriver's ServiceAccount, which this replaces.
  # Lets Clouddriver read the shared plugin secret if its image has another user than the bridge's, 10111.
  securityContext:
    fsGroup: 10111
# If a metric store is enabled, Halyard adds its monitoring daemon to the pod and mounts the bridge's volume there too,
# so the daemon can read the plugin secret and the admin token. Uncomment to run Clouddriver without the daemon:
# monitored: false
