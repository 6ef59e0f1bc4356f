# Recorded from a real Orca, Clouddriver and plugin. Do not edit; see ../README.md.
clouddriver: 2026.2.3
orca: 2026.2.3
namespace: rejected-manifest
pipelines:
  - name: deploy to one member
    operations:
      - commands:
          - account: demo-3
            arguments: [apply, -o, json, -f, '-']
            stdin: '{"metadata":{"name":"web","namespace":"rejected-manifest","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"rejected-manifest","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"other","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"rejected-manifest","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:1","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"other"}}}}'
            response: {code: 0}
          - account: demo-3
            arguments: [--namespace=rejected-manifest, -o, json, get, deployment, web]
            response: {code: 0}
  - name: deploy
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        planningReads:
          - arguments: [--namespace=rejected-manifest, -o, json, get, configMap]
            response: {code: 0, shared: true}
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"settings-v000","namespace":"rejected-manifest","annotations":{"artifact.spinnaker.io/type":"kubernetes/configMap","artifact.spinnaker.io/name":"settings","artifact.spinnaker.io/location":"rejected-manifest","artifact.spinnaker.io/version":"v000","moniker.spinnaker.io/cluster":"configMap settings","moniker.spinnaker.io/application":"shop","moniker.spinnaker.io/sequence":"0"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop","moniker.spinnaker.io/sequence":"0"}},"apiVersion":"v1","data":{"value":"red"},"kind":"ConfigMap"}'
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"rejected-manifest","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"rejected-manifest","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"rejected-manifest","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"web:2","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0, 1]
        polled: true
        failed: true
