# Runs Fairlead alongside the Armory Scale Agent plugin, which keeps port 9091 and the spin-clouddriver-grpc Service.
# List this component after ../spinnakerservice in the same kustomization, and replace that component's service.yml
# with ../service-beside-armory.yml.
# See docs/guides/migrate-from-armory.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: fairlead-patches
    behavior: merge
    files: [beside.yml]
patches:
  # If kustomize reports "no matches for Id Service…fairlead-grpc", service.yml was not replaced.
  - patch: |
      apiVersion: v1
      kind: Service
      metadata: {name: fairlead-grpc, namespace: spinnaker}
      spec:
        selector: {app: null, cluster: null, fairlead.io/agents: "true"}
replacements:
  - source: {kind: SpinnakerService, fieldPath: metadata.namespace}
    targets:
      - select: {kind: Service, name: fairlead-grpc}
        fieldPaths: [metadata.namespace]
  - source: {kind: ConfigMap, name: fairlead-patches, fieldPath: "data.[beside.yml]"}
    targets:
      - select: {kind: SpinnakerService}
        options: {create: true}
        fieldPaths:
          - spec.kustomize.clouddriver.deployment.patchesStrategicMerge.[=Fairlead beside Armory]
          - spec.kustomize.clouddriver-rw.deployment.patchesStrategicMerge.[=Fairlead beside Armory]
          - spec.kustomize.clouddriver-ro.deployment.patchesStrategicMerge.[=Fairlead beside Armory]
          - spec.kustomize.clouddriver-ro-deck.deployment.patchesStrategicMerge.[=Fairlead beside Armory]
          - spec.kustomize.clouddriver-caching.deployment.patchesStrategicMerge.[=Fairlead beside Armory]
