apiVersion: apps/v1
kind: Deployment
metadata:
  name: gate
spec:
  replicas: 1
  template:
    spec:
      containers:
        - name: gate
          image: ghcr.io/spinnaker/gate:main-latest
          env: [{name: SPRING_PROFILES_ACTIVE, value: local}]
          ports: [{name: http, containerPort: 8084}]
          readinessProbe: {httpGet: {path: /health, port: http}}
          volumeMounts: [{name: config, mountPath: /opt/spinnaker/config/, readOnly: true}]
      securityContext: {runAsUser: 10111, runAsGroup: 10111, runAsNonRoot: true, fsGroup: 10111}
      terminationGracePeriodSeconds: 720
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: spinnaker}
