# ~/.hal/default/service-settings/clouddriver.yml
kubernetes:
  volumes:
    # The init container puts the plugin into Halyard's plugins-root-path. For a directory or volume of your own: docs/install.md#other-plugins
    - id: fairlead-plugin
      type: emptyDir
      mountPath: /opt/clouddriver/plugins
  # imagePullSecrets: [registry]
  # One user for Clouddriver and the bridge: they share a secret that only its owner may read. 10111 is the user of Clouddriver's images.
  securityContext:
    runAsUser: 10111
    fsGroup: 10111
