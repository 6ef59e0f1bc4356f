# For standalone bridges (docs/reference/installation.md#standalone-bridges), copy to ~/.hal/default/service-settings/clouddriver.yml.
kubernetes:
  volumes:
    # The init container copies the plugin to this volume.
    - id: fairlead-plugin
      type: emptyDir
      mountPath: /opt/clouddriver/lib/plugins
    # Halyard also uses the id as the name of the Secret.
    - id: fairlead-plugin-certificate
      type: secret
      mountPath: /etc/fairlead-plugin
    # Stores the last known account list, so that Clouddriver can start without a bridge.
    - id: fairlead
      type: emptyDir
      mountPath: /var/run/fairlead
