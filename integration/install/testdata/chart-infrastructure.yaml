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
        tokenFile: /etc/fairlead/token/token
      grpc: bridges.example.com:9091
      insecure: false
      tls:
        pin: sha256:00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff
    kubernetes:
      accounts:
      - kubeconfigFile: /kubeconfigfiles/prod-us
        name: prod-us
      cacheFields: reduced
    logging:
      format: json
    prometheus:
      enabled: true
      port: 8008
    server:
      port: 8082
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
        checksum/config: 4b32131f35b88700dc63f41436fc51329314b3ec450dcbffe8b698030cbb4f2e
    spec:
      serviceAccountName: prod-fairlead-agent
      automountServiceAccountToken: false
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
            - {name: HTTPS_PROXY, value: "http://p:3128"}
            # Kubernetes substitutes the in-cluster API server address, which must bypass the proxy.
            - {name: NO_PROXY, value: "$(KUBERNETES_SERVICE_HOST)"}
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
            - {name: token, mountPath: /etc/fairlead/token, readOnly: true}
            - {name: kubeconfigs, mountPath: /kubeconfigfiles, readOnly: true}
      volumes:
        - name: config
          configMap: {name: prod-fairlead-agent}
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
        - name: token
          secret: {secretName: my-token, defaultMode: 0440}
        - name: kubeconfigs
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: us
                  # A missing Secret affects only its own account.
                  optional: true
                  items: [{key: "kubeconfig", path: "prod-us"}]
