# Recorded from a real Orca, Clouddriver and plugin. Do not edit; see ../README.md.
clouddriver: 2026.2.3
orca: 2026.2.3
namespace: undo
pipelines:
  - name: deploy 1
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"undo","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"undo","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"undo","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:1","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=undo, -o, json, get, deployment, web]
            response: {code: 0}
  - name: deploy 2
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"undo","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"undo","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"undo","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:2","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=undo, -o, json, get, deployment, web]
            response: {code: 0}
  - name: deploy bad
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"undo","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"undo","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"undo","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:unready","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0]
        polled: true
        failed: true
  - name: undo
    operations:
      - name: KubernetesUndoRolloutManifestOperation
        group: fleet
        planningReads:
          - arguments: [--namespace=undo, rollout, history, deployment/web]
            response: {code: 1, needsMember: true}
          - member: demo
            arguments: [--namespace=undo, rollout, history, deployment/web]
            response: {code: 0}
          - member: demo-2
            arguments: [--namespace=undo, rollout, history, deployment/web]
            response: {code: 0}
          - member: demo-3
            arguments: [--namespace=undo, rollout, history, deployment/web]
            response: {code: 0}
        rollouts:
          - plannedWave: 0
          - plannedWave: 1
            commands:
              - arguments: [--namespace=undo, rollout, undo, deployment/web, --to-revision=2]
              - arguments: [--namespace=undo, rollout, undo, deployment/web, --to-revision=1]
            plans:
              - member: demo
                commands: [0]
              - member: demo-3
                commands: [1]
              - member: demo-2
                commands: [1]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=undo, -o, json, get, deployment, web]
            response: {code: 0}
