apiVersion: apps/v1
kind: Deployment
metadata:
  name: fairlead-agent
  namespace: fairlead
  labels: {app.kubernetes.io/name: fairlead-agent}
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: fairlead-agent}
  template:
    metadata:
      labels: {app.kubernetes.io/name: fairlead-agent}
    spec:
      serviceAccountName: fairlead-agent
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: agent
          image: ghcr.io/fairlead/fairlead-agent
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
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 512Mi}
          volumeMounts:
            - {name: config, mountPath: /opt/fairlead/config, readOnly: true}
            - {name: token, mountPath: /etc/fairlead/token, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          configMap: {name: fairlead-agent}
        - name: token
          secret: {secretName: fairlead-agent-token, defaultMode: 0440}
        - name: tmp
          emptyDir: {sizeLimit: 64Mi}
