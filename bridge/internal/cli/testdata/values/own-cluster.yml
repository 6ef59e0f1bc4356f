config:
  clouddriver: {grpc: "spinnaker.example.com:9091", insecure: true}
  logging: {level: debug}
  kubernetes:
    retries: {maxRetries: 5, backOffMs: 5000}
    accounts:
      - name: shop-eu
        permissions: [{READ: [ops]}, {WRITE: [ops]}]
        namespaces:
      - {name: shop-us, permissions: {READ: }}
  prometheus: {enabled: true}
replicas: "2"
podLabels: {team: shop, number: 4711, app.kubernetes.io/name: agent}
podAnnotations: {sidecar.istio.io/inject: false}
resources: {requests: {cpu: 200m, memory: 500Mi}}
namespace: spin-agent
image:
  repository: private-reg/agent-k8s
  tag: 1.0.44
  imagePullPolicy: IfNotPresent
  imagePullSecrets: regcred
env:
  - {name: HTTP_PROXY, value: "corp.proxy.com:8080"}
  - {name: HTTPS_PROXY, value: "corp.proxy.com:443"}
  - {name: NO_PROXY, value: "localhost,127.0.0.1,*.spinnaker"}
  - {name: LOG_LEVEL, value: debug}
  - {name: VAULT_TOKEN, valueFrom: {secretKeyRef: {name: vault, key: token}}}
