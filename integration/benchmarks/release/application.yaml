apiVersion: v1
kind: ConfigMap
metadata: {name: APP-config, namespace: NAMESPACE}
data:
  CLUSTER: ((fairlead.account))
  LOG_LEVEL: info
  application.yaml: |
    release: RELEASE
    server: {port: 8080, shutdown: graceful}
    database: {url: "jdbc:postgresql://db.example.com/APP", maxConnections: 20}
    features: {recommendations: true, guestCheckout: false}
---
apiVersion: v1
kind: Secret
metadata: {name: APP-credentials, namespace: NAMESPACE}
stringData: {DATABASE_USER: APP, DATABASE_PASSWORD: example-RELEASE}
---
apiVersion: v1
kind: Service
metadata: {name: APP, namespace: NAMESPACE}
spec:
  selector: {app: APP}
  ports: [{name: http, port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: APP
  namespace: NAMESPACE
  annotations: {strategy.spinnaker.io/use-source-capacity: "true"}
spec:
  replicas: ((fairlead.values.replicas))
  selector: {matchLabels: {app: APP}}
  template:
    metadata: {labels: {app: APP}}
    spec:
      containers:
        - name: app
          image: registry.example.com/shop/APP:RELEASE
          ports: [{name: http, containerPort: 8080}]
          envFrom: [{configMapRef: {name: APP-config}}, {secretRef: {name: APP-credentials}}]
          readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1}
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 256Mi}}
