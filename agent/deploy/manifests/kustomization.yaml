# Generates the single-file manifest: kubectl kustomize . >fairlead-agent.yaml
# The manifest requires a namespace, the ConfigMap fairlead-agent and the Secret fairlead-agent-token.
# `fairlead agent join` prints them, and configuration.yaml shows an example. To use a different namespace,
# replace "fairlead" in "namespace: fairlead" and in the suffix of "fairlead-agent-deploy.fairlead".
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../kustomize/base
components:
  - ../kustomize/components/rbac-deploy
