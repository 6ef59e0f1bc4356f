# Standalone bridges. The Clouddriver plugin connects to them with mutual TLS. See docs/reference/installation.md#standalone-bridges.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: fairlead-bridge
  labels: {app.kubernetes.io/name: fairlead-bridge}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: fairlead-bridge}
  template:
    metadata:
      labels: {app.kubernetes.io/name: fairlead-bridge}
    spec:
      # imagePullSecrets: [{name: registry}]
      automountServiceAccountToken: false
      # Allows time for operations to finish and for agents to move to another bridge.
      terminationGracePeriodSeconds: 60
      # Spread the pods across nodes, so that a node failure affects only one pod.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: fairlead-bridge}
      securityContext: {runAsUser: 10111, runAsGroup: 10111, runAsNonRoot: true, fsGroup: 10111}
      containers:
        - name: fairlead-bridge
          image: ghcr.io/fairlead/fairlead-bridge:0.0.0-dev
          env:
            # In SQL mode, the database from Clouddriver's sql.connectionPools.default. Use the writer, not a replica.
            # Releases of spinnaker-kustomize up to 2026.2 name the Service mariadb. Later ones name it mysql.
            - {name: FAIRLEAD_DATABASE_DSN, value: "clouddriver_migrate@tcp(mariadb:3306)/clouddriver"}
            - {name: FAIRLEAD_DATABASE_PASSWORD_FILE, value: /etc/fairlead/database-password}
            # Uncomment if the fairlead-keys Secret contains the database's CA certificate:
            # - {name: FAIRLEAD_DATABASE_CA_FILE, value: /etc/fairlead/database-ca}
            - {name: FAIRLEAD_KEY_FILE, value: /etc/fairlead/key}
            - {name: FAIRLEAD_PLUGIN_ADDRESS, value: ":9092"}
            - {name: FAIRLEAD_PLUGIN_MUTUAL_TLS, value: "true"}
            - {name: FAIRLEAD_PLUGIN_TLS_NAMES, value: "fairlead-bridge,fairlead-bridge.spinnaker.svc"}
            - {name: FAIRLEAD_ADMIN_ADDRESS, value: ":8082"}
            - {name: FAIRLEAD_ADMIN_TOKEN_FILE, value: /var/run/fairlead/admin-token}
            - {name: FAIRLEAD_METRICS_ADDRESS, value: ":9094"}
            # The bridge configuration, from the fairlead-bridge-config ConfigMap. Environment variables take precedence.
            - {name: FAIRLEAD_CONFIG, value: /etc/fairlead-bridge/fairlead-bridge.yml}
            # The bridge notifies Fiat of new accounts immediately. Safe to keep if you do not run Fiat.
            # With Halyard or an operator, use http://spin-fiat:7003.
            - {name: FAIRLEAD_FIAT_URL, value: "http://fiat:7003"}
            # Host names in the bridge's TLS certificate. Add the name of your load balancer.
            # `fairlead agent join` uses the first name by default.
            - {name: FAIRLEAD_AGENTS_TLS_NAMES, value: "fairlead-bridge-grpc.spinnaker.svc,fairlead-bridge-grpc.spinnaker.svc.cluster.local,fairlead-bridge-grpc.spinnaker,fairlead-bridge-grpc"}
          ports:
            - {name: grpc, containerPort: 9091}
            - {name: plugin, containerPort: 9092}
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
        # Stores the admin API token.
        - name: fairlead
          emptyDir: {}
        # The encryption key and the database password. To create this Secret, see docs/guides/install.md.
        - name: fairlead-keys
          secret: {secretName: fairlead-keys, defaultMode: 0440}
        # The pod can start without this ConfigMap.
        - name: fairlead-config
          configMap: {name: fairlead-bridge-config, optional: true}
---
# The Service that the Clouddriver plugin connects to.
apiVersion: v1
kind: Service
metadata:
  name: fairlead-bridge
spec:
  selector: {app.kubernetes.io/name: fairlead-bridge}
  ports:
    - {name: plugin, port: 9092, targetPort: plugin, protocol: TCP, appProtocol: https}
---
# The Service that agents connect to.
# For agents in other clusters, set type: LoadBalancer and use a layer 4 load balancer with TLS passthrough.
# Keep appProtocol: tcp. With https, the AKS load balancer sends HTTP health checks, which fail on every node.
apiVersion: v1
kind: Service
metadata:
  name: fairlead-bridge-grpc
spec:
  selector: {app.kubernetes.io/name: fairlead-bridge}
  # Otherwise, agents would also be routed to pods that are starting or have stopped.
  publishNotReadyAddresses: false
  ports:
    - {name: grpc, port: 9091, targetPort: grpc, protocol: TCP, appProtocol: tcp}
---
# Keeps a bridge available while nodes are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: fairlead-bridge
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: fairlead-bridge}
