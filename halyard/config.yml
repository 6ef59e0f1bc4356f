# ~/.hal/config: these keys of deploymentEnvironment, in your deployment configuration. Merge them with those that it has: a key may occur only once.
deploymentEnvironment:
  initContainers:
    spin-clouddriver:
      - name: fairlead-plugin
        image: ghcr.io/fairlead/clouddriver-plugin:0.1.0
        volumeMounts:
          - name: fairlead-plugin
            mountPath: /opt/plugin/target
  # Spreads the pods, so that losing a node stops only one. In a highly available Clouddriver the bridges of -rw have the agents.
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
      - name: fairlead-bridge
        dockerImage: ghcr.io/fairlead/fairlead-bridge:0.1.0
        port: 9091
        # Shared with Clouddriver's container: the secret that the plugin shows to the bridge.
        mountPath: /var/run/fairlead
        # Key and password: kubectl create secret generic fairlead-keys, see README.md.
        secretVolumeMounts:
          - secretName: fairlead-keys
            mountPath: /etc/fairlead
        # bridge-config.yml, see README.md. Halyard cannot mark a volume as optional: the pod waits for this ConfigMap.
        configMapVolumeMounts:
          - configMapName: fairlead-bridge-config
            mountPath: /etc/fairlead-bridge
        env:
          # The database of Clouddriver's sql.connectionPools.default; always the writer.
          FAIRLEAD_DATABASE_DSN: clouddriver_migrate@tcp(mysql:3306)/clouddriver
          FAIRLEAD_DATABASE_PASSWORD_FILE: /etc/fairlead/database-password
          # If the Secret fairlead-keys has the CA of the database:
          # FAIRLEAD_DATABASE_CA_FILE: /etc/fairlead/database-ca
          FAIRLEAD_KEY_FILE: /etc/fairlead/key
          FAIRLEAD_PLUGIN_SECRET_FILE: /var/run/fairlead/secret
          FAIRLEAD_PLUGIN_OUTLIVE: 11m
          FAIRLEAD_ADMIN_ADDRESS: ":8082"
          FAIRLEAD_ADMIN_TOKEN_FILE: /var/run/fairlead/admin-token
          # Port 8008 is that of Spinnaker's monitoring daemon, where metric stores are on.
          FAIRLEAD_METRICS_ADDRESS: ":9094"
          # The ConfigMap fairlead-bridge-config, for policies and what else is not said here; variables win over it.
          FAIRLEAD_CONFIG: /etc/fairlead-bridge/fairlead-bridge.yml
          # Fiat hears of new accounts at once. It does no harm where there is no Fiat.
          FAIRLEAD_FIAT_URL: http://spin-fiat:7003
          # The names by which agents reach the bridge; add those of your load balancer. `fairlead agent join` gives agents the first one.
          FAIRLEAD_AGENTS_TLS_NAMES: spin-clouddriver-grpc.spinnaker.svc,spin-clouddriver-grpc.spinnaker.svc.cluster.local,spin-clouddriver-grpc.spinnaker,spin-clouddriver-grpc
