# Fairlead for a SpinnakerService of either operator, with one Clouddriver or a split one. Name this directory under components: in your
# kustomization.yaml. It adds to your patches and profiles, and replaces none. Needs kustomize 5 (kubectl 1.27).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service.yml
  - clouddriver.yml
configMapGenerator:
  # Edit the file and apply. The name stays, so that bridges follow it and nothing starts again.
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
# A merge patch would replace a list of yours, and a JSON patch fails without one. These append, and make the list if there is none.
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
