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
