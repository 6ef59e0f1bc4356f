# What differs between Clouddriver's services: a second patch for each. The operator ignores those of services that you do not have.
# Each spreads the pods over nodes, and names the bridge last, so that kubectl takes Clouddriver's container where none is named.
#
# The jar is mounted as one file, so that other plugins stay: in Halyard's plugin directory, and in the one of Armory's guides.
# If your plugins-root-path is a third one, write it here instead of /opt/clouddriver/plugins.
apiVersion: v1
kind: ConfigMap
metadata:
  name: fairlead-patches
  annotations: {config.kubernetes.io/local-config: "true"}
data:
  clouddriver: |
    # Fairlead's plugin
    spec:
      template:
        metadata:
          # The Service for agents selects it.
          labels: {fairlead.io/agents: "true"}
        spec:
          topologySpreadConstraints:
            - maxSkew: 1
              topologyKey: kubernetes.io/hostname
              whenUnsatisfiable: ScheduleAnyway
              labelSelector:
                matchLabels: {cluster: spin-clouddriver}
          containers:
            - name: clouddriver
              volumeMounts:
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/lib/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead, mountPath: /var/run/fairlead}
            - name: fairlead-bridge
  clouddriver-rw: |
    # Fairlead's plugin
    spec:
      template:
        metadata:
          # The Service for agents selects it.
          labels: {fairlead.io/agents: "true"}
        spec:
          topologySpreadConstraints:
            - maxSkew: 1
              topologyKey: kubernetes.io/hostname
              whenUnsatisfiable: ScheduleAnyway
              labelSelector:
                matchLabels: {cluster: spin-clouddriver-rw}
          containers:
            - name: clouddriver-rw
              volumeMounts:
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/lib/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead, mountPath: /var/run/fairlead}
            - name: fairlead-bridge
  clouddriver-ro: |
    # Fairlead's plugin
    spec:
      template:
        spec:
          topologySpreadConstraints:
            - maxSkew: 1
              topologyKey: kubernetes.io/hostname
              whenUnsatisfiable: ScheduleAnyway
              labelSelector:
                matchLabels: {cluster: spin-clouddriver-ro}
          containers:
            - name: clouddriver-ro
              volumeMounts:
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/lib/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead, mountPath: /var/run/fairlead}
            - name: fairlead-bridge
  clouddriver-ro-deck: |
    # Fairlead's plugin
    spec:
      template:
        spec:
          topologySpreadConstraints:
            - maxSkew: 1
              topologyKey: kubernetes.io/hostname
              whenUnsatisfiable: ScheduleAnyway
              labelSelector:
                matchLabels: {cluster: spin-clouddriver-ro-deck}
          containers:
            - name: clouddriver-ro-deck
              volumeMounts:
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/lib/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead, mountPath: /var/run/fairlead}
            - name: fairlead-bridge
  clouddriver-caching: |
    # Fairlead's plugin
    spec:
      template:
        spec:
          topologySpreadConstraints:
            - maxSkew: 1
              topologyKey: kubernetes.io/hostname
              whenUnsatisfiable: ScheduleAnyway
              labelSelector:
                matchLabels: {cluster: spin-clouddriver-caching}
          containers:
            - name: clouddriver-caching
              volumeMounts:
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead-plugin, subPath: fairlead-clouddriver-plugin.jar, mountPath: /opt/clouddriver/lib/plugins/fairlead-clouddriver-plugin.jar}
                - {name: fairlead, mountPath: /var/run/fairlead}
            - name: fairlead-bridge
