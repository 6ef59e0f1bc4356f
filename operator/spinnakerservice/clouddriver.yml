# One additional patch for each Clouddriver service. The operator ignores patches for services that you do not run.
# Each patch spreads the pods across nodes, and lists the bridge last so that kubectl defaults to the Clouddriver container.
# Operator 1.2 ignores topologySpreadConstraints, so use deploymentEnvironment.affinity with that version.
#
# The jar is mounted as a single file, so it does not hide other plugins. It is mounted in both Halyard's plugin
# directory and the directory that Armory's guides use.
# If you use a different plugins-root-path, replace /opt/clouddriver/plugins with that path.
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
          # The Service for agents selects this label.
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
          # The Service for agents selects this label.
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
