# For Istio, if the bridge's pods exclude the agent port from their sidecar. See docs/reference/installation.md#istio.
# Agents and gateways in the mesh must then not add Istio's TLS. The connection still has Fairlead's own TLS.
apiVersion: networking.istio.io/v1beta1
kind: DestinationRule
metadata:
  name: fairlead-agents
  namespace: spinnaker
spec:
  host: spin-clouddriver-grpc
  trafficPolicy:
    tls: {mode: DISABLE}
