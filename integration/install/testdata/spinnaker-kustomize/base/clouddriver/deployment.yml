apiVersion: apps/v1
kind: Deployment
metadata:
  name: clouddriver
spec:
  replicas: 1
  template:
    spec:
      containers:
        - name: clouddriver
          image: ghcr.io/spinnaker/clouddriver:main-latest
          env: [{name: SPRING_PROFILES_ACTIVE, value: local}]
          ports: [{name: http, containerPort: 7002}]
          readinessProbe: {httpGet: {path: /health, port: http}}
          volumeMounts: [{name: config, mountPath: /opt/spinnaker/config/, readOnly: true}]
      securityContext: {runAsUser: 10111, runAsGroup: 10111, runAsNonRoot: true, fsGroup: 10111}
      terminationGracePeriodSeconds: 720
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: spinnaker}
              - configMap: {name: clouddriver}
