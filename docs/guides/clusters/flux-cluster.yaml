# One copy for each cluster. The path is the directory with kustomization.yaml, flux-release.yaml and values.yaml.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: fairlead-agent
  namespace: flux-system
spec:
  interval: 10m
  sourceRef: {kind: GitRepository, name: flux-system}
  path: ./fairlead
  prune: true
  postBuild:
    substitute:
      cluster_name: edge-1
      region: eu
