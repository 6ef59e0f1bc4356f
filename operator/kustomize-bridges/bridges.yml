# Bridges in a Deployment of their own. Clouddriver's plugin calls them by TLS, with certificates on both sides (docs/own-bridges.md).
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
      # Commands may end, and agents go to the other bridge.
      terminationGracePeriodSeconds: 60
      # Spreads the pods, so that losing a node stops only one.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: fairlead-bridge}
      securityContext: {runAsUser: 10111, runAsGroup: 10111, runAsNonRoot: true, fsGroup: 10111}
      containers:
        - name: fairlead-bridge
          image: ghcr.io/fairlead/fairlead-bridge:0.1.0
          env:
            # The database of Clouddriver's sql.connectionPools.default; always the writer.
            - {name: FAIRLEAD_DATABASE_DSN, value: "clouddriver_migrate@tcp(mysql:3306)/clouddriver"}
            - {name: FAIRLEAD_DATABASE_PASSWORD_FILE, value: /etc/fairlead/database-password}
            # If the Secret fairlead-keys has the CA of the database:
            # - {name: FAIRLEAD_DATABASE_CA_FILE, value: /etc/fairlead/database-ca}
            - {name: FAIRLEAD_KEY_FILE, value: /etc/fairlead/key}
            - {name: FAIRLEAD_PLUGIN_ADDRESS, value: ":9092"}
            - {name: FAIRLEAD_PLUGIN_MUTUAL_TLS, value: "true"}
            - {name: FAIRLEAD_PLUGIN_TLS_NAMES, value: "fairlead-bridge,fairlead-bridge.spinnaker.svc"}
            - {name: FAIRLEAD_ADMIN_ADDRESS, value: ":8082"}
            - {name: FAIRLEAD_ADMIN_TOKEN_FILE, value: /var/run/fairlead/admin-token}
            - {name: FAIRLEAD_METRICS_ADDRESS, value: ":9094"}
            # The ConfigMap fairlead-bridge-config (bridge-config.yml), for policies and what else is not said here; variables win over it.
            - {name: FAIRLEAD_CONFIG, value: /etc/fairlead-bridge/fairlead-bridge.yml}
            # Fiat hears of new accounts at once. It does no harm where there is no Fiat. With Halyard or an operator it is spin-fiat.
            - {name: FAIRLEAD_FIAT_URL, value: "http://fiat:7003"}
            # The names by which agents reach the bridge; add those of your load balancer. `fairlead agent join` gives agents the first one.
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
        # The token of the admin API.
        - name: fairlead
          emptyDir: {}
        # Key and password: kubectl create secret generic fairlead-keys, see docs/install.md.
        - name: fairlead-keys
          secret: {secretName: fairlead-keys, defaultMode: 0440}
        # The pod starts without it.
        - name: fairlead-config
          configMap: {name: fairlead-bridge-config, optional: true}
---
# How Clouddriver's plugin reaches the bridges.
apiVersion: v1
kind: Service
metadata:
  name: fairlead-bridge
spec:
  selector: {app.kubernetes.io/name: fairlead-bridge}
  ports:
    - {name: plugin, port: 9092, targetPort: plugin, protocol: TCP, appProtocol: https}
---
# How agents reach them. For agents outside of this cluster, a Service like this one with type: LoadBalancer, on layer 4: nothing between ends TLS.
# appProtocol: https would have the balancer of AKS send HTTP health checks, which all nodes would fail.
apiVersion: v1
kind: Service
metadata:
  name: fairlead-bridge-grpc
spec:
  selector: {app.kubernetes.io/name: fairlead-bridge}
  publishNotReadyAddresses: true
  ports:
    - {name: grpc, port: 9091, targetPort: grpc, protocol: TCP, appProtocol: tcp}
---
# One of them stays while nodes are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: fairlead-bridge
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: fairlead-bridge}
