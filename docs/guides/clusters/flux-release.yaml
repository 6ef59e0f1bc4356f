apiVersion: source.toolkit.fluxcd.io/v1
kind: OCIRepository
metadata:
  name: fairlead-agent
spec:
  interval: 10m
  url: oci://REGISTRY/charts/fairlead-agent
  ref:
    tag: VERSION
  layerSelector:
    mediaType: application/vnd.cncf.helm.chart.content.v1.tar+gzip
    operation: copy
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: fairlead-agent
spec:
  interval: 10m
  # The agent of a rebuilt cluster is not ready until replaceAfter has passed.
  timeout: 10m
  chartRef: {kind: OCIRepository, name: fairlead-agent}
  releaseName: fairlead-agent
  targetNamespace: fairlead
  storageNamespace: fairlead
  install:
    strategy: {name: RetryOnFailure}
  upgrade:
    strategy: {name: RetryOnFailure}
  driftDetection: {mode: enabled}
  valuesFrom:
    - {kind: ConfigMap, name: fairlead-agent-values}
