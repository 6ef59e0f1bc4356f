kubernetes:
  volumes:
    - id: fairlead-deck-plugin
      type: configMap
      mountPath: /opt/fairlead/deck
