# Recorded from a real Orca, Clouddriver and plugin. Do not edit; see ../README.md.
clouddriver: 2026.2.3
orca: 2026.2.3
namespace: disable
pipelines:
  - name: deploy service
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"front","namespace":"disable","annotations":{"artifact.spinnaker.io/type":"kubernetes/service","artifact.spinnaker.io/name":"front","artifact.spinnaker.io/location":"disable","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"service front","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"v1","kind":"Service","spec":{"selector":{"traffic":"on"},"ports":[{"port":80}]}}'
            plans:
              - commands: [0]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=disable, -o, json, get, service, front]
            response: {code: 0}
  - name: deploy
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        planningReads:
          - arguments: [--namespace=disable, -o, json, get, replicaSet]
            response: {code: 0, shared: true}
          - arguments: [--namespace=disable, -o, json, get, service, front]
            response: {code: 1, needsMember: true}
          - member: demo
            arguments: [--namespace=disable, -o, json, get, service, front]
            response: {code: 0, objects: [Service front]}
          - member: demo-2
            arguments: [--namespace=disable, -o, json, get, service, front]
            response: {code: 0, objects: [Service front]}
          - member: demo-3
            arguments: [--namespace=disable, -o, json, get, service, front]
            response: {code: 0, objects: [Service front]}
        rollouts:
          - plannedWave: 0
          - plannedWave: 1
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web-v000","namespace":"disable","annotations":{"artifact.spinnaker.io/type":"kubernetes/replicaSet","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"disable","artifact.spinnaker.io/version":"v000","traffic.spinnaker.io/load-balancers":"[\"service front\"]","moniker.spinnaker.io/cluster":"replicaSet web","moniker.spinnaker.io/application":"shop","moniker.spinnaker.io/sequence":"0"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop","moniker.spinnaker.io/sequence":"0"}},"apiVersion":"apps/v1","kind":"ReplicaSet","spec":{"template":{"metadata":{"labels":{"app":"web","traffic":"on","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker","moniker.spinnaker.io/sequence":"0"},"annotations":{"artifact.spinnaker.io/version":"v000","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"disable","artifact.spinnaker.io/type":"kubernetes/replicaSet","moniker.spinnaker.io/cluster":"replicaSet web","moniker.spinnaker.io/sequence":"0","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:1","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - member: demo
                commands: [0]
              - member: demo-3
                commands: [0]
              - member: demo-2
                commands: [0]
          - plannedWave: 2
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web-v000","namespace":"disable","annotations":{"artifact.spinnaker.io/type":"kubernetes/replicaSet","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"disable","artifact.spinnaker.io/version":"v000","traffic.spinnaker.io/load-balancers":"[\"service front\"]","moniker.spinnaker.io/cluster":"replicaSet web","moniker.spinnaker.io/application":"shop","moniker.spinnaker.io/sequence":"0"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop","moniker.spinnaker.io/sequence":"0"}},"apiVersion":"apps/v1","kind":"ReplicaSet","spec":{"template":{"metadata":{"labels":{"app":"web","traffic":"on","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker","moniker.spinnaker.io/sequence":"0"},"annotations":{"artifact.spinnaker.io/version":"v000","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"disable","artifact.spinnaker.io/type":"kubernetes/replicaSet","moniker.spinnaker.io/cluster":"replicaSet web","moniker.spinnaker.io/sequence":"0","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:1","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - member: demo
                commands: [0]
              - member: demo-3
                commands: [0]
              - member: demo-2
                commands: [0]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=disable, -o, json, get, replicaSet, web-v000]
            response: {code: 0}
  - name: scale members
    operations:
      - commands:
          - account: demo
            arguments: [--namespace=disable, scale, replicaSet/web-v000, --replicas=1]
            response: {code: 0}
          - account: demo
            arguments: [--namespace=disable, -o, json, get, replicaSet, web-v000]
            response: {code: 0}
          - account: demo-2
            arguments: [--namespace=disable, scale, replicaSet/web-v000, --replicas=2]
            response: {code: 0}
          - account: demo-2
            arguments: [--namespace=disable, -o, json, get, replicaSet, web-v000]
            response: {code: 0}
          - account: demo-3
            arguments: [--namespace=disable, scale, replicaSet/web-v000, --replicas=3]
            response: {code: 0}
          - account: demo-3
            arguments: [--namespace=disable, -o, json, get, replicaSet, web-v000]
            response: {code: 0}
  - name: disable
    operations:
      - name: KubernetesDisableManifestOperation
        group: fleet
        planningReads:
          - arguments: [--namespace=disable, -o, json, get, replicaSet, web-v000]
            response: {code: 1, needsMember: true}
          - member: demo
            arguments: [--namespace=disable, -o, json, get, replicaSet, web-v000]
            response: {code: 0, objects: [ReplicaSet web-v000]}
          - member: demo
            arguments: [--namespace=disable, -o, json, get, service, front]
            response: {code: 0, objects: [Service front]}
          - member: demo
            arguments: [--namespace=disable, -o, json, get, pod, -l=app = web]
            response: {code: 0, objects: [Pod <pod 1 of demo>]}
          - member: demo-2
            arguments: [--namespace=disable, -o, json, get, replicaSet, web-v000]
            response: {code: 0, objects: [ReplicaSet web-v000]}
          - member: demo-2
            arguments: [--namespace=disable, -o, json, get, service, front]
            response: {code: 0, objects: [Service front]}
          - member: demo-2
            arguments: [--namespace=disable, -o, json, get, pod, -l=app = web]
            response: {code: 0, objects: [Pod <pod 1 of demo-2>, Pod <pod 2 of demo-2>]}
          - member: demo-3
            arguments: [--namespace=disable, -o, json, get, replicaSet, web-v000]
            response: {code: 0, objects: [ReplicaSet web-v000]}
          - member: demo-3
            arguments: [--namespace=disable, -o, json, get, service, front]
            response: {code: 0, objects: [Service front]}
          - member: demo-3
            arguments: [--namespace=disable, -o, json, get, pod, -l=app = web]
            response: {code: 0, objects: [Pod <pod 1 of demo-3>, Pod <pod 2 of demo-3>, Pod <pod 3 of demo-3>]}
        rollouts:
          - plannedWave: 0
          - plannedWave: 1
            commands:
              - arguments: [--namespace=disable, patch, replicaSet, web-v000, --type, json, --patch, '[{"op":"remove","path":"/spec/template/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 1 of demo>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 1 of demo-3>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 2 of demo-3>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 3 of demo-3>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 1 of demo-2>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 2 of demo-2>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
            plans:
              - member: demo
                commands: [0, 1]
              - member: demo-3
                commands: [0, 2, 3, 4]
              - member: demo-2
                commands: [0, 5, 6]
          - plannedWave: 2
            commands:
              - arguments: [--namespace=disable, patch, replicaSet, web-v000, --type, json, --patch, '[{"op":"remove","path":"/spec/template/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 1 of demo>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 1 of demo-3>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 2 of demo-3>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 3 of demo-3>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 1 of demo-2>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
              - arguments: [--namespace=disable, patch, pod, <pod 2 of demo-2>, --type, json, --patch, '[{"op":"remove","path":"/metadata/labels/traffic"}]']
            plans:
              - member: demo
                commands: [0, 1]
              - member: demo-3
                commands: [0, 2, 3, 4]
              - member: demo-2
                commands: [0, 5, 6]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=disable, -o, json, get, replicaSet, web-v000]
            response: {code: 0}
