# Allows ingress only to the metrics port, because the other endpoints expose account names and operations.
# Kubelet probes and kubectl port-forward still work. Egress is not restricted.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fairlead-agent
  namespace: fairlead
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: fairlead-agent}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: metrics, protocol: TCP}]
