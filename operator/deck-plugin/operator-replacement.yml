# Appends the Deck plugin's volume to your patches for Gate.
source: {kind: ConfigMap, name: fairlead-patches, fieldPath: "data.[gate.yml]"}
targets:
  - select: {kind: SpinnakerService}
    options: {create: true}
    fieldPaths: ["spec.kustomize.gate.deployment.patchesStrategicMerge.[=Fairlead's Deck plugin]"]
