# Recorded from a real Orca, Clouddriver and plugin. Do not edit; see ../README.md.
clouddriver: 2026.2.3
orca: 2026.2.3
namespace: cancel
pipelines:
  - name: deploy
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"cancel","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"cancel","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"cancel","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:1","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=cancel, -o, json, get, deployment, web]
            response: {code: 0}
  - name: deploy bad
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"cancel","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"cancel","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"cancel","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:bad","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}],"nodeSelector":{"cancel":"open"}}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0]
        polled: true
        failed: true
  - name: deploy fix
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"cancel","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"cancel","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"cancel","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:fixed","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=cancel, -o, json, get, deployment, web]
            response: {code: 0}
