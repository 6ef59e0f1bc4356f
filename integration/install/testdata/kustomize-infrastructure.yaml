apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/part-of: fairlead
  name: fairlead-agent
  namespace: fairlead
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: fairlead-agent
    app.kubernetes.io/part-of: fairlead
  name: fairlead-agent
  namespace: fairlead
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: fairlead-agent
  template:
    metadata:
      labels:
        app.kubernetes.io/name: fairlead-agent
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - --config
        - /opt/fairlead/config/fairlead-agent.yml
        env:
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        image: ghcr.io/fairlead/fairlead-agent:0.0.0-dev
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: health
          periodSeconds: 20
          timeoutSeconds: 5
        name: agent
        ports:
        - containerPort: 8082
          name: health
        - containerPort: 8008
          name: metrics
        readinessProbe:
          httpGet:
            path: /readyz
            port: health
          periodSeconds: 10
          timeoutSeconds: 2
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /kubeconfigfiles
          name: kubeconfigs
          readOnly: true
        - mountPath: /opt/fairlead/config
          name: config
          readOnly: true
        - mountPath: /etc/fairlead/token
          name: token
          readOnly: true
        - mountPath: /tmp
          name: tmp
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: fairlead-agent
      volumes:
      - name: kubeconfigs
        secret:
          defaultMode: 288
          secretName: fairlead-agent-kubeconfigs
      - configMap:
          name: fairlead-agent
        name: config
      - name: token
        secret:
          defaultMode: 288
          secretName: fairlead-agent-token-588cbgcfhk
      - emptyDir:
          sizeLimit: 64Mi
        name: tmp
---
apiVersion: v1
data:
  fairlead-agent.yml: |
    clouddriver:
      grpc: BRIDGE:9091
      tls: {pin: "PIN"}
      auth: {tokenFile: /etc/fairlead/token/token}
    kubernetes:
      cacheFields: reduced
      accounts:
        - name: CLUSTER
          kubeconfigFile: /kubeconfigfiles/CLUSTER
    prometheus: {enabled: true}
    logging: {format: json}
kind: ConfigMap
metadata:
  annotations:
    strategy.spinnaker.io/versioned: "false"
  name: fairlead-agent
  namespace: fairlead
---
apiVersion: v1
data:
  token: VE9LRU4K
kind: Secret
metadata:
  annotations:
    strategy.spinnaker.io/versioned: "false"
  name: fairlead-agent-token-588cbgcfhk
  namespace: fairlead
type: Opaque
---
apiVersion: v1
data:
  CLUSTER: |
    IyBSZXBsYWNlIHRoaXMgZmlsZSB3aXRoIHRoZSBhY2NvdW50J3Mga3ViZWNvbmZpZy4gQW
    RkIG9uZSBmaWxlIHBlciBhY2NvdW50IGFuZCBsaXN0IGl0IGluIGt1c3RvbWl6YXRpb24u
    eWFtbC4K
kind: Secret
metadata:
  annotations:
    strategy.spinnaker.io/versioned: "false"
  name: fairlead-agent-kubeconfigs
  namespace: fairlead
type: Opaque
