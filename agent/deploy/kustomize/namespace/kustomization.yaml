# A dedicated namespace for the agent. Apply it separately, so that deleting the agent does not delete the namespace
# or other resources in it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
