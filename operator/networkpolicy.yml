# NetworkPolicies for the bridge ports, for all install methods: kubectl apply -n spinnaker -f networkpolicy.yml
# The admin API (8082) has no rule, because policies do not block kubectl port-forward or kubelet probes.
# Add a rule if other clients call the admin API.
#
# For sidecar bridges.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fairlead-bridge-beside-clouddriver
spec:
  podSelector:
    matchExpressions: &clouddriver
      - key: app.kubernetes.io/name
        operator: In
        values: [clouddriver, clouddriver-rw, clouddriver-ro, clouddriver-ro-deck, clouddriver-caching]
  policyTypes: [Ingress]
  ingress:
    # Agents can connect from any address. They use TLS and must authenticate.
    - ports: [{port: 9091, protocol: TCP}]
    - ports: [{port: 9093, protocol: TCP}]
      from: [{podSelector: {matchExpressions: *clouddriver}}]
    # The Clouddriver API, and the metrics ports of Clouddriver and the bridge.
    - ports: [{port: 7002, protocol: TCP}, {port: 8008, protocol: TCP}, {port: 9094, protocol: TCP}]
      from: [{namespaceSelector: {}}]
---
# For standalone bridges.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: fairlead-bridge
spec:
  podSelector: &bridges
    matchLabels: {app.kubernetes.io/name: fairlead-bridge}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9091, protocol: TCP}]
    # Connections from the Clouddriver plugin.
    - ports: [{port: 9092, protocol: TCP}]
      from:
        - podSelector:
            matchExpressions:
              - key: app.kubernetes.io/name
                operator: In
                values: [clouddriver, clouddriver-rw, clouddriver-ro, clouddriver-ro-deck, clouddriver-caching]
    - ports: [{port: 9093, protocol: TCP}]
      from: [{podSelector: *bridges}]
    - ports: [{port: 9094, protocol: TCP}]
      from: [{namespaceSelector: {}}]
