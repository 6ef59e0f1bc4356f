# Fairlead's Deck plugin
spec:
  template:
    spec:
      containers:
        - name: gate
          volumeMounts: [{name: fairlead-deck-plugin, mountPath: /opt/fairlead/deck, readOnly: true}]
      volumes:
        # Gate also starts without the ConfigMap.
        - name: fairlead-deck-plugin
          configMap: {name: fairlead-deck-plugin, optional: true}
