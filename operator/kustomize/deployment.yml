apiVersion: apps/v1
kind: Deployment
metadata:
  name: clouddriver
spec:
  template:
    spec:
      # imagePullSecrets: [{name: registry}]
      # Spreads the pods, so that losing a node stops only one.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: clouddriver}
      initContainers:
        - name: fairlead-plugin
          image: ghcr.io/fairlead/clouddriver-plugin:0.1.0
          securityContext:
            runAsUser: 10111
            runAsGroup: 10111
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: fairlead-plugin, mountPath: /opt/plugin/target}
      containers:
        - name: clouddriver
          volumeMounts:
            - {name: fairlead-plugin, mountPath: /opt/clouddriver/lib/plugins}
            - {name: fairlead, mountPath: /var/run/fairlead}
        - name: fairlead-bridge
          image: ghcr.io/fairlead/fairlead-bridge:0.1.0
          env:
            # The database of Clouddriver's sql.connectionPools.default; always the writer.
            - {name: FAIRLEAD_DATABASE_DSN, value: "clouddriver_migrate@tcp(mysql:3306)/clouddriver"}
            - {name: FAIRLEAD_DATABASE_PASSWORD_FILE, value: /etc/fairlead/database-password}
            # If the Secret fairlead-keys has the CA of the database:
            # - {name: FAIRLEAD_DATABASE_CA_FILE, value: /etc/fairlead/database-ca}
            - {name: FAIRLEAD_KEY_FILE, value: /etc/fairlead/key}
            - {name: FAIRLEAD_PLUGIN_SECRET_FILE, value: /var/run/fairlead/secret}
            # Less than terminationGracePeriodSeconds of the pod, 720.
            - {name: FAIRLEAD_PLUGIN_OUTLIVE, value: 11m}
            - {name: FAIRLEAD_ADMIN_ADDRESS, value: ":8082"}
            - {name: FAIRLEAD_ADMIN_TOKEN_FILE, value: /var/run/fairlead/admin-token}
            # Port 8008 is that of Spinnaker's monitoring daemon, where metric stores are on.
            - {name: FAIRLEAD_METRICS_ADDRESS, value: ":9094"}
            # The ConfigMap fairlead-bridge-config (bridge-config.yml), for policies and what else is not said here; variables win over it.
            - {name: FAIRLEAD_CONFIG, value: /etc/fairlead-bridge/fairlead-bridge.yml}
            # Fiat hears of new accounts at once. It does no harm where there is no Fiat.
            - {name: FAIRLEAD_FIAT_URL, value: "http://fiat:7003"}
            # The names by which agents reach the bridge; add those of your load balancer. `fairlead agent join` gives agents the first one.
            - {name: FAIRLEAD_AGENTS_TLS_NAMES, value: "spin-clouddriver-grpc.spinnaker.svc,spin-clouddriver-grpc.spinnaker.svc.cluster.local,spin-clouddriver-grpc.spinnaker,spin-clouddriver-grpc"}
          ports:
            - {name: grpc, containerPort: 9091}
            - {name: bridge-peers, containerPort: 9093}
            - {name: bridge-health, containerPort: 8082}
            - {name: bridge-metrics, containerPort: 9094}
          readinessProbe:
            httpGet: {path: /readyz, port: bridge-health}
            periodSeconds: 5
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: bridge-health}
            periodSeconds: 20
            timeoutSeconds: 5
            failureThreshold: 6
          securityContext:
            # The user of Clouddriver's images: they share a secret that only its owner may read.
            runAsUser: 10111
            runAsGroup: 10111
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
        # The secret between plugin and bridge, and the last known accounts.
        - name: fairlead
          emptyDir: {}
        # Key and password: kubectl create secret generic fairlead-keys, see README.md.
        - name: fairlead-keys
          secret: {secretName: fairlead-keys, defaultMode: 0440}
        # The pod starts without it.
        - name: fairlead-config
          configMap: {name: fairlead-bridge-config, optional: true}
