# The Fairlead component for spinnaker-kustomize, with standalone bridges. See docs/reference/installation.md#standalone-bridges.
# List it under components: in a kustomization that has yours under resources:, as `fairlead install --base` does.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - bridges.yml
configMapGenerator:
  - name: clouddriver-fairlead
    files: [files/clouddriver.yml]
  - name: spinnaker-fairlead
    files: [files/spinnaker.yml]
  # The name has no hash suffix, so bridges reload the file when you apply a change, and pods do not restart.
  - name: fairlead-bridge-config
    files: [files/fairlead-bridge.yml]
    options: {disableNameSuffixHash: true}
patches:
  # Spring loads these files from a subdirectory of each service's configuration directory.
  - target: {group: apps, version: v1, kind: Deployment, name: "clouddriver|echo|fiat|front50|gate|igor|kayenta|keel|orca|rosco"}
    patch: |-
      - op: add
        path: /spec/template/spec/volumes/0/projected/sources/-
        value:
          configMap:
            name: spinnaker-fairlead
            items: [{key: spinnaker.yml, path: fairlead/spinnaker.yml}]
  - target: {group: apps, version: v1, kind: Deployment, name: clouddriver}
    patch: |-
      - op: add
        path: /spec/template/spec/volumes/0/projected/sources/-
        value:
          configMap:
            name: clouddriver-fairlead
            items: [{key: clouddriver.yml, path: fairlead/clouddriver.yml}]
  # This patch must come last, because it inserts volumes before the one that the previous patches expect at index 0.
  - path: deployment.yml
