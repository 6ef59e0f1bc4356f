---
# Source: fairlead-agent/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: prod-fairlead-agent
  namespace: "fairlead"
  labels:
    app.kubernetes.io/name: fairlead-agent
    app.kubernetes.io/instance: "prod"
    app.kubernetes.io/version: "0.0.0-dev"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: fairlead
    helm.sh/chart: "fairlead-agent-0.0.0-dev"
---
# Source: fairlead-agent/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: prod-fairlead-agent
  namespace: "fairlead"
  labels:
    app.kubernetes.io/name: fairlead-agent
    app.kubernetes.io/instance: "prod"
    app.kubernetes.io/version: "0.0.0-dev"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: fairlead
    helm.sh/chart: "fairlead-agent-0.0.0-dev"
  annotations:
    # If Spinnaker deploys the agent, it must not rename the ConfigMap, which the running agent reloads.
    strategy.spinnaker.io/versioned: "false"
data:
  fairlead-agent.yml: |
    clouddriver:
      auth:
        serviceAccountTokenFile: /var/run/fairlead/identity/token
      grpc: bridges.example.com:9091
      insecure: false
      tls:
        pin: sha256:00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff
    kubernetes:
      accounts:
      - name: prod-eu
        serviceAccount: true
      cacheFields: reduced
    logging:
      format: json
    prometheus:
      enabled: true
      port: 8008
    server:
      port: 8082
---
# Source: fairlead-agent/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fairlead-prod-fairlead-agent
  labels:
    app.kubernetes.io/name: fairlead-agent
    app.kubernetes.io/instance: "prod"
    app.kubernetes.io/version: "0.0.0-dev"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: fairlead
    helm.sh/chart: "fairlead-agent-0.0.0-dev"
rules:
  # Resources that Clouddriver displays.
  - apiGroups: [""]
    resources: [pods, services, endpoints, configmaps, serviceaccounts, persistentvolumeclaims, replicationcontrollers, events]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  - apiGroups: [apps]
    resources: [deployments, replicasets, statefulsets, daemonsets, controllerrevisions]
    verbs: [get, list, watch]
  - apiGroups: [batch]
    resources: [jobs, cronjobs]
    verbs: [get, list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses, networkpolicies]
    verbs: [get, list, watch]
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [get, list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [get, list, watch]
  - apiGroups: [metrics.k8s.io]
    resources: [pods]
    verbs: [get, list]
  # Cluster metadata.
  - apiGroups: [""]
    resources: [namespaces, nodes, persistentvolumes]
    verbs: [get, list, watch]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get, list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get, list, watch]
  # Resources that Clouddriver deploys. Secrets are also readable, because apply reads a resource first.
  - apiGroups: [""]
    resources: [pods, services, configmaps, secrets, serviceaccounts, persistentvolumeclaims, replicationcontrollers]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [apps]
    resources: [deployments, replicasets, statefulsets, daemonsets]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [batch]
    resources: [jobs, cronjobs]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses, networkpolicies]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [""]
    resources: [replicationcontrollers/scale]
    verbs: [get, update, patch]
  - apiGroups: [apps]
    resources: [deployments/scale, replicasets/scale, statefulsets/scale]
    verbs: [get, update, patch]
  - apiGroups: [apps]
    resources: [controllerrevisions]
    verbs: [delete]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, delete]
---
# Source: fairlead-agent/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  # roleRef is immutable, so each level has a separate binding.
  name: fairlead-prod-fairlead-agent-deploy
  labels:
    app.kubernetes.io/name: fairlead-agent
    app.kubernetes.io/instance: "prod"
    app.kubernetes.io/version: "0.0.0-dev"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: fairlead
    helm.sh/chart: "fairlead-agent-0.0.0-dev"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: fairlead-prod-fairlead-agent
subjects:
  - kind: ServiceAccount
    name: prod-fairlead-agent
    namespace: "fairlead"
---
# Source: fairlead-agent/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: prod-fairlead-agent
  namespace: "fairlead"
  labels:
    app.kubernetes.io/name: fairlead-agent
    app.kubernetes.io/instance: "prod"
    app.kubernetes.io/version: "0.0.0-dev"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: fairlead
    helm.sh/chart: "fairlead-agent-0.0.0-dev"
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: fairlead-agent
      app.kubernetes.io/instance: "prod"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: fairlead-agent
        app.kubernetes.io/instance: "prod"
        app.kubernetes.io/version: "0.0.0-dev"
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/part-of: fairlead
        helm.sh/chart: "fairlead-agent-0.0.0-dev"
      annotations:
        # Restart the pods when the token or a non-reloadable setting changes.
        checksum/config: 28c2cca9206a5abcabab2a5875cbd6a24c004c5276a0243038ff7a88ce090340
    spec:
      serviceAccountName: prod-fairlead-agent
      terminationGracePeriodSeconds: 30
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: agent
          # WARNING: ghcr.io/fairlead/fairlead-agent:0.0.0-dev is a placeholder that is not published. Run "make push REGISTRY=REGISTRY", and set image.repository to REGISTRY/fairlead-agent and image.tag to the version that you pushed.
          image: "ghcr.io/fairlead/fairlead-agent:0.0.0-dev"
          imagePullPolicy: IfNotPresent
          args: [--config, /opt/fairlead/config/fairlead-agent.yml]
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.namespace}}
          ports:
            - {name: health, containerPort: 8082}
            - {name: metrics, containerPort: 8008}
          # The agent is ready when it is connected to a bridge. Cluster problems do not fail the liveness probe.
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 10
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 20
            timeoutSeconds: 5
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 50m
              memory: 128Mi
          volumeMounts:
            - {name: config, mountPath: /opt/fairlead/config, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: identity, mountPath: /var/run/fairlead/identity, readOnly: true}
      volumes:
        - name: config
          configMap: {name: prod-fairlead-agent}
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
        - name: identity
          projected:
            defaultMode: 0440
            sources:
              - serviceAccountToken:
                  path: token
                  audience: "fairlead"
                  expirationSeconds: 3600
