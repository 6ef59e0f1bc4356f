# For Flux: the release and its values, which all clusters share.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: flux-system
resources: [flux-release.yaml]
configMapGenerator:
  - name: fairlead-agent-values
    files: [values.yaml]
    options:
      disableNameSuffixHash: true
      labels: {reconcile.fluxcd.io/watch: Enabled}
