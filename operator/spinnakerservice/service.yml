# How agents reach the bridges. A pod that is not ready is reached too: that Clouddriver is not ready is no reason to lose agents.
# For agents outside of this cluster, a Service like this one with type: LoadBalancer, on layer 4: nothing between ends TLS.
# appProtocol: https would have the balancer of AKS send HTTP health checks, which all nodes would fail.
apiVersion: v1
kind: Service
metadata:
  name: spin-clouddriver-grpc
  namespace: spinnaker
spec:
  # The pods of spin-clouddriver, or of spin-clouddriver-rw where Clouddriver is split (clouddriver.yml).
  selector: {fairlead.io/agents: "true"}
  publishNotReadyAddresses: true
  ports:
    - {name: grpc, port: 9091, targetPort: 9091, protocol: TCP, appProtocol: tcp}
