# pods.jsonl holds the states of one starting pod of each of these Deployments, from Kubernetes 1.34 with containerd.
# To record it again, run "bin/testenv up --cluster node", and replace IMAGE with the cluster's image. Then apply this
# file to the namespace recorded-namespace while this command runs:
#
#   kubectl get --raw '/api/v1/namespaces/recorded-namespace/pods?watch=1&timeoutSeconds=30' |
#     jq -c '.object | select(.status.containerStatuses) | del(.kind, .apiVersion)' > pods.jsonl
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: recorded-worker}
spec:
  selector: {matchLabels: {app: recorded-worker}}
  template:
    metadata:
      labels: {app: recorded-worker, app.kubernetes.io/name: recorded-worker, app.kubernetes.io/managed-by: spinnaker}
      annotations:
        artifact.spinnaker.io/location: recorded-namespace
        artifact.spinnaker.io/name: recorded-worker
        artifact.spinnaker.io/type: kubernetes/deployment
        artifact.spinnaker.io/version: ""
        moniker.spinnaker.io/application: recorded-moniker
        moniker.spinnaker.io/cluster: deployment recorded-worker
    spec:
      containers:
        - name: main
          image: IMAGE
          command: [httpd, -f, -p, "8080", -h, /etc]
          ports: [{name: http, containerPort: 8080}]
          resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}
          readinessProbe: {httpGet: {path: /hostname, port: http}, initialDelaySeconds: 2, periodSeconds: 2}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: recorded-api}
spec:
  selector: {matchLabels: {app: recorded-api}}
  template:
    metadata:
      labels: {app: recorded-api, app.kubernetes.io/name: recorded-api, app.kubernetes.io/managed-by: spinnaker}
      annotations:
        artifact.spinnaker.io/location: recorded-namespace
        artifact.spinnaker.io/name: recorded-api
        artifact.spinnaker.io/type: kubernetes/deployment
        artifact.spinnaker.io/version: ""
        moniker.spinnaker.io/application: recorded-moniker
        moniker.spinnaker.io/cluster: deployment recorded-api
    spec:
      volumes: [{name: config, configMap: {name: recorded-api-v012, optional: true}}, {name: tmp, emptyDir: {}}]
      containers:
        - name: main
          image: IMAGE
          command: [httpd, -f, -p, "8080", -h, /etc]
          ports: [{name: http, containerPort: 8080}]
          resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}
          readinessProbe: {httpGet: {path: /hostname, port: http}, initialDelaySeconds: 2, periodSeconds: 2}
          livenessProbe: {tcpSocket: {port: http}, initialDelaySeconds: 30}
          securityContext: {allowPrivilegeEscalation: false, runAsUser: 1000, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: config, mountPath: /config, readOnly: true}, {name: tmp, mountPath: /tmp}]
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: DB_PASSWORD, valueFrom: {secretKeyRef: {name: recorded-api-v007, key: password, optional: true}}}
            - {name: DB_URL, value: "jdbc:postgresql://db.example.com:5432/recorded-api?sslmode=verify-full"}
            - {name: JAVA_TOOL_OPTIONS, value: "-XX:MaxRAMPercentage=75 -XX:+ExitOnOutOfMemoryError"}
            - {name: OTEL_SERVICE_NAME, value: recorded-api}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: recorded-web}
spec:
  selector: {matchLabels: {app: recorded-web}}
  template:
    metadata:
      labels: {app: recorded-web, app.kubernetes.io/name: recorded-web, app.kubernetes.io/managed-by: spinnaker}
      annotations:
        artifact.spinnaker.io/location: recorded-namespace
        artifact.spinnaker.io/name: recorded-web
        artifact.spinnaker.io/type: kubernetes/deployment
        artifact.spinnaker.io/version: ""
        moniker.spinnaker.io/application: recorded-moniker
        moniker.spinnaker.io/cluster: deployment recorded-web
    spec:
      volumes: [{name: config, configMap: {name: recorded-web-v012, optional: true}}, {name: tmp, emptyDir: {}}]
      containers:
        - name: main
          image: IMAGE
          command: [httpd, -f, -p, "8080", -h, /etc]
          ports: [{name: http, containerPort: 8080}]
          resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}
          readinessProbe: {httpGet: {path: /hostname, port: http}, initialDelaySeconds: 2, periodSeconds: 2}
          livenessProbe: {tcpSocket: {port: http}, initialDelaySeconds: 30}
          securityContext: {allowPrivilegeEscalation: false, runAsUser: 1000, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: config, mountPath: /config, readOnly: true}, {name: tmp, mountPath: /tmp}]
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: DB_PASSWORD, valueFrom: {secretKeyRef: {name: recorded-web-v007, key: password, optional: true}}}
            - {name: DB_URL, value: "jdbc:postgresql://db.example.com:5432/recorded-web?sslmode=verify-full"}
            - {name: JAVA_TOOL_OPTIONS, value: "-XX:MaxRAMPercentage=75 -XX:+ExitOnOutOfMemoryError"}
            - {name: OTEL_SERVICE_NAME, value: recorded-web}
        - name: proxy
          image: IMAGE
          command: [httpd, -f, -p, "15090"]
          ports: [{name: metrics, containerPort: 15090}]
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 128Mi}}
          env: [{name: PROXY_CONFIG, value: '{"concurrency":2,"terminationDrainDuration":"30s"}'}]
      initContainers:
        - {name: migrate, image: IMAGE, command: [sh, -c, "echo 'schema is current'"]}
