# Scrapes sidecar and standalone bridges in the Spinnaker namespace. Requires the Prometheus Operator.
# Add a label if your Prometheus sets podMonitorSelector.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: fairlead-bridge
  namespace: spinnaker
spec:
  selector:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [clouddriver, clouddriver-rw, clouddriver-ro, clouddriver-ro-deck, clouddriver-caching, fairlead-bridge]
  podMetricsEndpoints:
    - path: /metrics
      interval: 30s
      relabelings:
        # Select by container name and port number, because Halyard does not name ports.
        - {sourceLabels: [__meta_kubernetes_pod_container_name], regex: fairlead-bridge, action: keep}
        - {sourceLabels: [__address__], regex: '(.+):\d+', replacement: '$1:9094', targetLabel: __address__}
    # Agent metrics, forwarded by the bridge. Remove this endpoint if you scrape agents directly (podMonitor.enabled in the agent chart).
    - path: /metrics/agents
      interval: 1m
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_container_name], regex: fairlead-bridge, action: keep}
        - {sourceLabels: [__address__], regex: '(.+):\d+', replacement: '$1:9094', targetLabel: __address__}
        # Without a distinct label, both endpoints would write the same up and scrape_* series.
        - {targetLabel: endpoint, replacement: agents}
