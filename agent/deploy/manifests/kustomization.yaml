# Generates the single-file manifest: kubectl kustomize . >fairlead-agent.yaml
# The manifest requires a namespace, the ConfigMap fairlead-agent and the Secret fairlead-agent-token.
# configuration.yaml shows an example. The image is a placeholder that is not published.
# `fairlead agent join --export` prints a complete manifest for your registry and namespace.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../kustomize/base
components:
  - ../kustomize/components/rbac-deploy
