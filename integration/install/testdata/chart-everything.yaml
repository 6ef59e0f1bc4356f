---
# Source: fairlead-agent/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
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
  podSelector:
    matchLabels:
      app.kubernetes.io/name: fairlead-agent
      app.kubernetes.io/instance: "prod"
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: metrics, protocol: TCP}]
---
# Source: fairlead-agent/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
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
  minAvailable: 1
  # Agents are ready only while connected. Allow node drains even when no bridge is reachable.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: fairlead-agent
      app.kubernetes.io/instance: "prod"
---
# Source: fairlead-agent/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: spinnaker-agent
  namespace: "fairlead"
  labels:
    app.kubernetes.io/name: fairlead-agent
    app.kubernetes.io/instance: "prod"
    app.kubernetes.io/version: "0.0.0-dev"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/part-of: fairlead
    helm.sh/chart: "fairlead-agent-0.0.0-dev"
  annotations:
    a: b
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
      grpc: bridges.example.com:443
      insecure: false
      tls:
        cacertFile: /etc/fairlead/ca/ca.crt
        clientCertFile: /etc/fairlead/client/tls.crt
        clientKeyFile: /etc/fairlead/client/tls.key
        serverName: bridges
    kubernetes:
      accounts:
      - name: prod-eu
        serviceAccount: true
      - kinds:
        - deployment
        - pod
        kubeconfigFile: /kubeconfigfiles/prod-us
        name: prod-us
        namespaces:
        - a
        - b
      cacheFields: reduced
      serverSideApply:
        enabled: always
    logging:
      format: json
      level: debug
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
  - apiGroups:
    - argoproj.io
    resources:
    - rollouts
    verbs:
    - '*'
---
# Source: fairlead-agent/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  # roleRef is immutable, so each level has a separate binding.
  name: fairlead-prod-fairlead-agent-view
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
    name: spinnaker-agent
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
  replicas: 3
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
        team: delivery
      annotations:
        # Restart the pods when the token or a non-reloadable setting changes.
        checksum/config: 31df61565e107c34de426150527a4fbe14e5fd4d3b204f524c0bbbb3ff2a20d1
    spec:
      serviceAccountName: spinnaker-agent
      terminationGracePeriodSeconds: 30
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      imagePullSecrets:
        - name: registry
      containers:
        - name: agent
          # WARNING: ghcr.io/fairlead/fairlead-agent@sha256:00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff is a placeholder that is not published. Run "make push REGISTRY=REGISTRY", and set image.repository to REGISTRY/fairlead-agent.
          image: "ghcr.io/fairlead/fairlead-agent@sha256:00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
          imagePullPolicy: IfNotPresent
          args: [--config, /opt/fairlead/config/fairlead-agent.yml]
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.namespace}}
            - {name: HTTP_PROXY, value: "http://p:3128"}
            - {name: HTTPS_PROXY, value: "http://p:3128"}
            # Kubernetes substitutes the in-cluster API server address, which must bypass the proxy.
            - {name: NO_PROXY, value: "$(KUBERNETES_SERVICE_HOST),10.0.0.0/8"}
            - name: GOMAXPROCS
              value: "2"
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
            - {name: ca, mountPath: /etc/fairlead/ca, readOnly: true}
            - {name: client, mountPath: /etc/fairlead/client, readOnly: true}
            - {name: kubeconfigs, mountPath: /kubeconfigfiles, readOnly: true}
      volumes:
        - name: config
          configMap: {name: prod-fairlead-agent}
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
        - name: ca
          secret: {secretName: bridge-ca, defaultMode: 0440}
        - name: client
          secret: {secretName: agent-tls, defaultMode: 0440}
        - name: kubeconfigs
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: us
                  # A missing Secret affects only its own account.
                  optional: true
                  items: [{key: "config", path: "prod-us"}]
      nodeSelector:
        pool: system
      tolerations:
        - operator: Exists
      priorityClassName: system-cluster-critical
---
# Source: fairlead-agent/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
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
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: fairlead-agent
      app.kubernetes.io/instance: "prod"
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      interval: 30s
      relabelings:
        # The agent name that bridges and dashboards use.
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: agent}
