apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [deployment.yml]
labels:
  - pairs: {app.kubernetes.io/name: gate}
    includeSelectors: true
