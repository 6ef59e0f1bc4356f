apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [clouddriver, gate]
configMapGenerator:
  - name: spinnaker
    files: [spinnaker.yml]
