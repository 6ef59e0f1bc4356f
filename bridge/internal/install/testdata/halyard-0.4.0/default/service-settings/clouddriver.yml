kubernetes:
  volumes:
    # The init container copies the plugin to this volume, which is mounted at Halyard's plugins-root-path.
    # If you use other plugins, see docs/install/README.md#other-plugins
    - id: fairlead-plugin
      type: emptyDir
      mountPath: /opt/clouddriver/plugins
  # Run Clouddriver and the bridge as the same user, because only the owner can read the shared plugin secret.
  # 10111 is the user in Clouddriver's images.
  securityContext:
    runAsUser: 10111
    fsGroup: 10111
# If a metric store is enabled, Halyard adds its monitoring daemon to the pod and mounts the bridge's volume there too,
# so the daemon can read the plugin secret and the admin token. Uncomment to run Clouddriver without the daemon:
# monitored: false
