# The Service for Fairlead agents while the Armory Scale Agent plugin runs in the same pods. Armory keeps
# spin-clouddriver-grpc and port 9091. On the bridge, set FAIRLEAD_AGENTS_ADDRESS to ":9191" and add
# fairlead-grpc.spinnaker to FAIRLEAD_AGENTS_TLS_NAMES.
# If you use networkpolicy.yml, allow port 9191 in addition to 9091.
# For a split Clouddriver, change the selector to {app: spin, cluster: spin-clouddriver-rw}.
# With spinnaker-kustomize, change it to {app.kubernetes.io/name: clouddriver}.
apiVersion: v1
kind: Service
metadata:
  name: fairlead-grpc
  namespace: spinnaker
spec:
  selector: {app: spin, cluster: spin-clouddriver}
  publishNotReadyAddresses: true
  ports:
    - {name: grpc, port: 9091, targetPort: 9191, protocol: TCP, appProtocol: tcp}
