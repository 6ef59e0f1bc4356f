# The Service that agents connect to. It includes unready pods, so agents can connect while Clouddriver is not ready.
# For agents in other clusters, set type: LoadBalancer and use a layer 4 load balancer with TLS passthrough.
# Keep appProtocol: tcp. With https, the AKS load balancer sends HTTP health checks, which fail on every node.
apiVersion: v1
kind: Service
metadata:
  name: spin-clouddriver-grpc
  namespace: spinnaker
spec:
  selector: {app: spin, cluster: spin-clouddriver}
  publishNotReadyAddresses: true
  ports:
    - {name: grpc, port: 9091, targetPort: 9091, protocol: TCP, appProtocol: tcp}
