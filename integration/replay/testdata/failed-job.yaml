# Recorded from a real Orca, Clouddriver and plugin. Do not edit; see ../README.md.
clouddriver: 2026.2.3
orca: 2026.2.3
namespace: failed-job
pipelines:
  - name: run job
    operations:
      - name: KubernetesRunJobOperation
        group: fleet
        rollouts:
          - plannedWave: 0
            commands:
              - arguments: [create, -o, json, -f, '-']
                stdin: '{"metadata":{"namespace":"failed-job","generateName":"task-","annotations":{"strategy.spinnaker.io/recreate":"true","artifact.spinnaker.io/type":"kubernetes/job","artifact.spinnaker.io/location":"failed-job","artifact.spinnaker.io/version":"","moniker.spinnaker.io/cluster":"job task-","moniker.spinnaker.io/application":"shop"},"labels":{"app.kubernetes.io/managed-by":"spinnaker","app.kubernetes.io/name":"shop"}},"apiVersion":"batch/v1","kind":"Job","spec":{"template":{"metadata":{"labels":{"app":"task","app.kubernetes.io/name":"shop","app.kubernetes.io/managed-by":"spinnaker"},"annotations":{"artifact.spinnaker.io/version":"","artifact.spinnaker.io/location":"failed-job","artifact.spinnaker.io/type":"kubernetes/job","moniker.spinnaker.io/cluster":"job task-","moniker.spinnaker.io/application":"shop"}},"spec":{"containers":[{"image":"task:1","name":"main"}],"restartPolicy":"Never","nodeSelector":{"failed-job":"open"}}},"backoffLimit":0}}'
            plans:
              - commands: [0]
        polled: true
        failed: true
