# Merge these settings into deploymentEnvironment in ~/.hal/config. Do not create duplicate keys.
deploymentEnvironment:
  initContainers:
    spin-clouddriver:
      - name: fairlead-plugin
        image: ghcr.io/fairlead/clouddriver-plugin:0.0.0-dev
        securityContext:
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
        resources:
          requests: {cpu: 10m, memory: 16Mi}
          limits: {cpu: 100m, memory: 64Mi}
        volumeMounts:
          - name: fairlead-plugin
            mountPath: /opt/plugin/target
  # Spread the pods across nodes. With a split Clouddriver, agents connect to the -rw pods.
  affinity:
    spin-clouddriver:
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchExpressions:
                  - {key: cluster, operator: In, values: [spin-clouddriver, spin-clouddriver-rw]}
  sidecars:
    spin-clouddriver:
      # Halyard sidecars have no resources. If the namespace has a ResourceQuota, add a LimitRange with defaults.
      - name: fairlead-bridge
        dockerImage: ghcr.io/fairlead/fairlead-bridge:0.0.0-dev
        port: 9091
        # Shared with the Clouddriver container. Holds the secret that authenticates the plugin to the bridge.
        mountPath: /var/run/fairlead
        # The encryption key and the database password. To create this Secret, see docs/guides/install.md.
        secretVolumeMounts:
          - secretName: fairlead-keys
            mountPath: /etc/fairlead
        # Created by operator/bridge-config.yml. Halyard has no optional volumes, so the pod requires this ConfigMap.
        configMapVolumeMounts:
          - configMapName: fairlead-bridge-config
            mountPath: /etc/fairlead-bridge
        env:
          # In SQL mode, the database from Clouddriver's sql.connectionPools.default. Use the writer, not a replica.
          FAIRLEAD_DATABASE_DSN: clouddriver_migrate@tcp(mysql:3306)/clouddriver
          FAIRLEAD_DATABASE_PASSWORD_FILE: /etc/fairlead/database-password
          # Uncomment if the fairlead-keys Secret contains the database's CA certificate:
          # FAIRLEAD_DATABASE_CA_FILE: /etc/fairlead/database-ca
          FAIRLEAD_KEY_FILE: /etc/fairlead/key
          FAIRLEAD_PLUGIN_SECRET_FILE: /var/run/fairlead/secret
          FAIRLEAD_PLUGIN_SHUTDOWN_TIMEOUT: 11m
          FAIRLEAD_ADMIN_ADDRESS: ":8082"
          FAIRLEAD_ADMIN_TOKEN_FILE: /var/run/fairlead/admin-token
          # Not port 8008, which Spinnaker's monitoring daemon uses.
          FAIRLEAD_METRICS_ADDRESS: ":9094"
          # The bridge configuration, from the fairlead-bridge-config ConfigMap. Environment variables take precedence.
          FAIRLEAD_CONFIG: /etc/fairlead-bridge/fairlead-bridge.yml
          # The bridge notifies Fiat of new accounts immediately. Safe to keep if you do not run Fiat.
          FAIRLEAD_FIAT_URL: http://spin-fiat:7003
          # Host names in the bridge's TLS certificate. Add the name of your load balancer.
          # `fairlead agent join` uses the first name by default.
          FAIRLEAD_AGENTS_TLS_NAMES: spin-clouddriver-grpc.spinnaker.svc,spin-clouddriver-grpc.spinnaker.svc.cluster.local,spin-clouddriver-grpc.spinnaker,spin-clouddriver-grpc
