# The Fairlead component for a SpinnakerService. It supports both operators and a split Clouddriver, and preserves
# your patches and profiles. List it in a new kustomization that wraps yours, as `fairlead install --base` does:
#
#   resources: [../your-kustomization]
#   components: [fairlead]
#
# Do not add it to a kustomization that patches the SpinnakerService. Kustomize applies those patches after the
# components, and a patch that sets a patchesStrategicMerge list removes the bridge without an error.
# Requires kustomize 5 (kubectl 1.27) or later.
#
# To remove the component, apply your own kustomization again. Operator 1.2 then fails to update Clouddriver until you
# delete the init container from each Clouddriver Deployment:
#
#   kubectl -n spinnaker patch deployment spin-clouddriver \
#     -p '{"spec":{"template":{"spec":{"initContainers":[{"name":"fairlead-plugin","$patch":"delete"}]}}}}'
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
    files: [bridge.yml, user.yml]
patches:
  - target: {kind: SpinnakerService}
    path: profile.yml
replacements:
  # The first two replacements put the Service and the ConfigMap in the namespace of the SpinnakerService.
  # Kustomize cannot copy a missing field, so the first one appends a suffix, which creates the field if necessary.
  # The second one copies the part before the suffix, and restores the SpinnakerService.
  - source: {kind: SpinnakerService, fieldPath: metadata.name}
    targets:
      - select: {kind: SpinnakerService}
        options: {create: true, delimiter: /, index: 1}
        fieldPaths: [metadata.namespace]
  - source: {kind: SpinnakerService, fieldPath: metadata.namespace, options: {delimiter: /, index: 0}}
    targets:
      - select: {kind: SpinnakerService}
        fieldPaths: [metadata.namespace]
      - select: {kind: Service, name: spin-clouddriver-grpc}
        fieldPaths: [metadata.namespace]
      - select: {kind: ConfigMap, name: fairlead-bridge-config}
        fieldPaths: [metadata.namespace]
  # The other replacements append to your patch lists, and create a list if it is missing. A merge patch would
  # overwrite an existing list, and a JSON patch would fail on a missing list.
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
  - source: {kind: ConfigMap, name: fairlead-patches, fieldPath: "data.[user.yml]"}
    targets:
      - select: {kind: SpinnakerService}
        options: {create: true}
        fieldPaths:
          - spec.kustomize.clouddriver.deployment.patchesStrategicMerge.[=Fairlead's user and group]
          - spec.kustomize.clouddriver-rw.deployment.patchesStrategicMerge.[=Fairlead's user and group]
          - spec.kustomize.clouddriver-ro.deployment.patchesStrategicMerge.[=Fairlead's user and group]
          - spec.kustomize.clouddriver-ro-deck.deployment.patchesStrategicMerge.[=Fairlead's user and group]
          - spec.kustomize.clouddriver-caching.deployment.patchesStrategicMerge.[=Fairlead's user and group]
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
