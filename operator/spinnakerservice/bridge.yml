# Fairlead's bridge: a patch for each Clouddriver Deployment.
# Do not change the first line. kustomization.yaml uses it to identify this patch.
spec:
  template:
    spec:
      # imagePullSecrets: [{name: registry}]  # Also list those of Clouddriver's ServiceAccount, which this replaces.
      initContainers:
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
            - {name: fairlead-plugin, mountPath: /opt/plugin/target}
      containers:
        - name: fairlead-bridge
          image: ghcr.io/fairlead/fairlead-bridge:0.0.0-dev
          env:
            # In SQL mode, the database from Clouddriver's sql.connectionPools.default. Use the writer, not a replica.
            - {name: FAIRLEAD_DATABASE_DSN, value: "clouddriver_migrate@tcp(mysql:3306)/clouddriver"}
            - {name: FAIRLEAD_DATABASE_PASSWORD_FILE, value: /etc/fairlead/database-password}
            # Uncomment if the fairlead-keys Secret contains the database's CA certificate:
            # - {name: FAIRLEAD_DATABASE_CA_FILE, value: /etc/fairlead/database-ca}
            - {name: FAIRLEAD_KEY_FILE, value: /etc/fairlead/key}
            - {name: FAIRLEAD_PLUGIN_SECRET_FILE, value: /var/run/fairlead/secret}
            # Must be shorter than the pod's terminationGracePeriodSeconds (720).
            - {name: FAIRLEAD_PLUGIN_SHUTDOWN_TIMEOUT, value: 11m}
            - {name: FAIRLEAD_ADMIN_ADDRESS, value: ":8082"}
            - {name: FAIRLEAD_ADMIN_TOKEN_FILE, value: /var/run/fairlead/admin-token}
            # Not port 8008, which Spinnaker's monitoring daemon uses.
            - {name: FAIRLEAD_METRICS_ADDRESS, value: ":9094"}
            # The bridge configuration, from the fairlead-bridge-config ConfigMap. Environment variables take precedence.
            - {name: FAIRLEAD_CONFIG, value: /etc/fairlead-bridge/fairlead-bridge.yml}
            # The bridge notifies Fiat of new accounts immediately. Safe to keep if you do not run Fiat.
            - {name: FAIRLEAD_FIAT_URL, value: "http://spin-fiat:7003"}
            # Host names in the bridge's TLS certificate. Add the name of your load balancer.
            # If Spinnaker runs in another namespace, replace spinnaker in these names.
            # `fairlead agent join` uses the first name by default.
            - {name: FAIRLEAD_AGENTS_TLS_NAMES, value: "spin-clouddriver-grpc.spinnaker.svc,spin-clouddriver-grpc.spinnaker.svc.cluster.local,spin-clouddriver-grpc.spinnaker,spin-clouddriver-grpc"}
          ports:
            - {name: grpc, containerPort: 9091}
            - {name: bridge-peers, containerPort: 9093}
            - {name: bridge-health, containerPort: 8082}
            - {name: bridge-metrics, containerPort: 9094}
          # Do not add probes, which would make Clouddriver's pod unready. The container restarts a failed bridge itself.
          securityContext:
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 640Mi}
          volumeMounts:
            - {name: fairlead-keys, mountPath: /etc/fairlead, readOnly: true}
            - {name: fairlead-config, mountPath: /etc/fairlead-bridge, readOnly: true}
            - {name: fairlead, mountPath: /var/run/fairlead}
      volumes:
        - name: fairlead-plugin
          emptyDir: {}
        # Stores the secret that the plugin and the bridge share, and the last known account list.
        - name: fairlead
          emptyDir: {}
        # The encryption key and the database password. To create this Secret, see docs/guides/install.md.
        - name: fairlead-keys
          secret: {secretName: fairlead-keys, defaultMode: 0440}
        # The pod can start without this ConfigMap.
        - name: fairlead-config
          configMap: {name: fairlead-bridge-config, optional: true}
