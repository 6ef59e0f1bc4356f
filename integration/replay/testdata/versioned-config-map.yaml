# Recorded from a real Orca, Clouddriver and plugin. Do not edit; see ../README.md.
clouddriver: 2026.2.3
orca: 2026.2.3
namespace: versioned-config-map
pipelines:
  - name: deploy to one member
    operations:
      - commands:
          - account: demo-3
            arguments: [--namespace=versioned-config-map, -o, json, get, configMap]
            response: {code: 0}
          - account: demo-3
            arguments: [apply, -o, json, -f, '-']
            stdin: '{"metadata":{"name":"settings-v000","namespace":"versioned-config-map","annotations":{"artifact.spinnaker.io/type":"kubernetes/configMap","artifact.spinnaker.io/name":"settings","artifact.spinnaker.io/location":"versioned-config-map","artifact.spinnaker.io/version":"v000","moniker.spinnaker.io/cluster":"configMap settings","moniker.spinnaker.io/application":"shop","moniker.spinnaker.io/sequence":"0"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop","moniker.spinnaker.io/sequence":"0"}},"apiVersion":"v1","data":{"value":"green"},"kind":"ConfigMap"}'
            response: {code: 0}
          - account: demo-3
            arguments: [--namespace=versioned-config-map, -o, json, get, configMap, settings-v000]
            response: {code: 0}
  - name: deploy red
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        planningReads:
          - arguments: [--namespace=versioned-config-map, -o, json, get, configMap]
            response: {code: 0, shared: true, objects: [ConfigMap settings-v000]}
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"settings-v001","namespace":"versioned-config-map","annotations":{"artifact.spinnaker.io/type":"kubernetes/configMap","artifact.spinnaker.io/name":"settings","artifact.spinnaker.io/location":"versioned-config-map","artifact.spinnaker.io/version":"v001","moniker.spinnaker.io/cluster":"configMap settings","moniker.spinnaker.io/application":"shop","moniker.spinnaker.io/sequence":"1"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop","moniker.spinnaker.io/sequence":"1"}},"apiVersion":"v1","data":{"value":"red"},"kind":"ConfigMap"}'
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"front","namespace":"versioned-config-map","annotations":{"artifact.spinnaker.io/type":"kubernetes/service","artifact.spinnaker.io/name":"front","artifact.spinnaker.io/location":"versioned-config-map","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"service front","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"v1","kind":"Service","spec":{"selector":{"traffic":"on"},"ports":[{"port":80}]}}'
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"versioned-config-map","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"versioned-config-map","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"versioned-config-map","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"volumes":[{"configMap":{"name":"settings-v001"},"name":"data"}],"containers":[{"image":"web:1","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0, 1, 2]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=versioned-config-map, -o, json, get, service, front]
            response: {code: 0}
          - account: fleet
            arguments: [--namespace=versioned-config-map, -o, json, get, configMap, settings-v001]
            response: {code: 0}
          - account: fleet
            arguments: [--namespace=versioned-config-map, -o, json, get, deployment, web]
            response: {code: 0}
  - name: deploy blue
    operations:
      - name: KubernetesDeployManifestOperation
        group: fleet
        planningReads:
          - arguments: [--namespace=versioned-config-map, -o, json, get, configMap]
            response: {code: 0, shared: true, objects: [ConfigMap settings-v000, ConfigMap settings-v001]}
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"settings-v002","namespace":"versioned-config-map","annotations":{"artifact.spinnaker.io/type":"kubernetes/configMap","artifact.spinnaker.io/name":"settings","artifact.spinnaker.io/location":"versioned-config-map","artifact.spinnaker.io/version":"v002","moniker.spinnaker.io/cluster":"configMap settings","moniker.spinnaker.io/application":"shop","moniker.spinnaker.io/sequence":"2"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop","moniker.spinnaker.io/sequence":"2"}},"apiVersion":"v1","data":{"value":"blue"},"kind":"ConfigMap"}'
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"front","namespace":"versioned-config-map","annotations":{"artifact.spinnaker.io/type":"kubernetes/service","artifact.spinnaker.io/name":"front","artifact.spinnaker.io/location":"versioned-config-map","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"service front","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"v1","kind":"Service","spec":{"selector":{"traffic":"on"},"ports":[{"port":80}]}}'
              - arguments: [apply, -o, json, -f, '-']
                stdin: '{"metadata":{"name":"web","namespace":"versioned-config-map","annotations":{"artifact.spinnaker.io/type":"kubernetes/deployment","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"versioned-config-map","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"apps/v1","kind":"Deployment","spec":{"template":{"metadata":{"labels":{"app":"web","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/name":"web","artifact.spinnaker.io/location":"versioned-config-map","artifact.spinnaker.io/type":"kubernetes/deployment","moniker.spinnaker.io/cluster":"deployment web","moniker.spinnaker.io/application":"shop"}},"spec":{"volumes":[{"configMap":{"name":"settings-v002"},"name":"data"}],"containers":[{"image":"web:1","name":"main","readinessProbe":{"httpGet":{"path":"/healthz","port":80}}}]}},"replicas":2,"selector":{"matchLabels":{"app":"web"}}}}'
            plans:
              - commands: [0, 1, 2]
        polled: true
        commands:
          - account: fleet
            arguments: [--namespace=versioned-config-map, -o, json, get, service, front]
            response: {code: 0}
          - account: fleet
            arguments: [--namespace=versioned-config-map, -o, json, get, configMap, settings-v002]
            response: {code: 0}
          - account: fleet
            arguments: [--namespace=versioned-config-map, -o, json, get, deployment, web]
            response: {code: 0}
