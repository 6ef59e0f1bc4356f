# Configuration for fairlead-agent.yaml. Replace BRIDGE, PIN, CLUSTER and TOKEN, or run `fairlead agent join` to print a complete version.
apiVersion: v1
kind: ConfigMap
metadata:
  name: fairlead-agent
  namespace: fairlead
  annotations: {strategy.spinnaker.io/versioned: "false"}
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
          serviceAccount: true
    prometheus: {enabled: true}
    logging: {format: json}
---
apiVersion: v1
kind: Secret
metadata:
  name: fairlead-agent-token
  namespace: fairlead
  annotations: {strategy.spinnaker.io/versioned: "false"}
type: Opaque
stringData:
  token: TOKEN
