# Standalone bridges for spinnaker-kustomize. Use this component instead of kustomize/, which adds a sidecar.
# Copy this directory into components/ and list it last under components: in kustomization.yml.
# For other install methods, see docs/own-bridges.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - bridges.yml
configMapGenerator:
  - name: clouddriver-fairlead
    files: [files/clouddriver.yml]
  # The name has no hash suffix, so bridges reload the file when you apply a change, and pods do not restart.
  - name: fairlead-bridge-config
    files: [files/fairlead-bridge.yml]
    options: {disableNameSuffixHash: true}
patches:
  # Spring loads the file from a subdirectory of Clouddriver's configuration directory.
  - target: {group: apps, version: v1, kind: Deployment, name: clouddriver}
    patch: |-
      - op: add
        path: /spec/template/spec/volumes/0/projected/sources/-
        value:
          configMap:
            name: clouddriver-fairlead
            items: [{key: clouddriver.yml, path: fairlead/clouddriver.yml}]
  # This patch must come last, because it inserts volumes before the one that the previous patch expects at index 0.
  - path: deployment.yml
