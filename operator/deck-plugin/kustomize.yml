# Adds the Deck plugin to Gate's configuration volume. Gate also starts without the ConfigMap.
target: {group: apps, version: v1, kind: Deployment, name: gate}
patch: |-
  - op: add
    path: /spec/template/spec/volumes/0/projected/sources/-
    value:
      configMap:
        name: fairlead-deck-plugin
        optional: true
        items:
          - {key: gate.yml, path: fairlead/gate.yml}
          - {key: plugins.json, path: fairlead/plugins.json}
          - {key: fairlead-deck.zip, path: fairlead/fairlead-deck.zip}
