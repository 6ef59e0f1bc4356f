# Recorded from a real Orca, Clouddriver and plugin. Do not edit; see ../README.md.
clouddriver: 2026.2.3
orca: 2026.2.3
namespace: bridge-crash
pipelines:
  - name: recreate
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [--namespace=bridge-crash, delete, deployment/web, --ignore-not-found=true]
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"bridge-crash","annotations":{"strategy.spinnaker.io/recreate":"true","artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"bridge-crash","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"bridge-crash","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:1","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}],"nodeSelector":{"bridge-crash":"open"}}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0, 1]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=bridge-crash, -o, json, get, deployment, web]
            response: {code: 0}
