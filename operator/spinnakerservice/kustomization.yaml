# The Fairlead component for a SpinnakerService. It supports both operators and a split Clouddriver, and preserves
# your patches and profiles. List this directory under components: in your kustomization.yaml.
# Requires kustomize 5 (kubectl 1.27) or later.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service.yml
  - clouddriver.yml
configMapGenerator:
  # The name has no hash suffix, so bridges reload the file when you apply a change, and pods do not restart.
  - name: fairlead-bridge-config
    namespace: spinnaker
    files: [files/fairlead-bridge.yml]
    options: {disableNameSuffixHash: true}
  - name: fairlead-patches
    behavior: merge
    files: [bridge.yml]
patches:
  - target: {kind: SpinnakerService}
    path: profile.yml
# These replacements append to your patch lists, and create a list if it is missing. A merge patch would overwrite
# an existing list, and a JSON patch would fail on a missing list.
replacements:
  - source: {kind: ConfigMap, name: fairlead-patches, fieldPath: "data.[bridge.yml]"}
    targets:
      - select: {kind: SpinnakerService}
        options: {create: true}
        fieldPaths:
          - spec.kustomize.clouddriver.deployment.patchesStrategicMerge.[=Fairlead's bridge]
          - spec.kustomize.clouddriver-rw.deployment.patchesStrategicMerge.[=Fairlead's bridge]
          - spec.kustomize.clouddriver-ro.deployment.patchesStrategicMerge.[=Fairlead's bridge]
          - spec.kustomize.clouddriver-ro-deck.deployment.patchesStrategicMerge.[=Fairlead's bridge]
          - spec.kustomize.clouddriver-caching.deployment.patchesStrategicMerge.[=Fairlead's bridge]
  - source: {kind: ConfigMap, name: fairlead-patches, fieldPath: data.clouddriver}
    targets:
      - select: {kind: SpinnakerService}
        options: {create: true}
        fieldPaths: ["spec.kustomize.clouddriver.deployment.patchesStrategicMerge.[=Fairlead's plugin]"]
  - source: {kind: ConfigMap, name: fairlead-patches, fieldPath: data.clouddriver-rw}
    targets:
      - select: {kind: SpinnakerService}
        options: {create: true}
        fieldPaths: ["spec.kustomize.clouddriver-rw.deployment.patchesStrategicMerge.[=Fairlead's plugin]"]
  - source: {kind: ConfigMap, name: fairlead-patches, fieldPath: data.clouddriver-ro}
    targets:
      - select: {kind: SpinnakerService}
        options: {create: true}
        fieldPaths: ["spec.kustomize.clouddriver-ro.deployment.patchesStrategicMerge.[=Fairlead's plugin]"]
  - source: {kind: ConfigMap, name: fairlead-patches, fieldPath: data.clouddriver-ro-deck}
    targets:
      - select: {kind: SpinnakerService}
        options: {create: true}
        fieldPaths: ["spec.kustomize.clouddriver-ro-deck.deployment.patchesStrategicMerge.[=Fairlead's plugin]"]
  - source: {kind: ConfigMap, name: fairlead-patches, fieldPath: data.clouddriver-caching}
    targets:
      - select: {kind: SpinnakerService}
        options: {create: true}
        fieldPaths: ["spec.kustomize.clouddriver-caching.deployment.patchesStrategicMerge.[=Fairlead's plugin]"]
