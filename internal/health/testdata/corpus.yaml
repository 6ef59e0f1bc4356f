# Objects for the tests of this package, reduced to the fields that health depends on.
#
#   want     the result of Check
#   differs  why the result differs from Clouddriver's; the package comment must list the case
#
# After changing an object, record Clouddriver's results in golden/ again with "bin/testenv golden-health".

- name: Deployment/complete
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {
      observedGeneration: 2, replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2,
      conditions: [
        {type: Available, status: 'True'},
        {type: Progressing, status: 'True', reason: NewReplicaSetAvailable}],
      }

- name: Deployment/no-status
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}

- name: Deployment/empty-status
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {}

- name: Deployment/old-generation
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 1, replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2}

- name: Deployment/observed-generation-ahead
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 3, replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2}

- name: Deployment/updating
  want: 'Progressing: 1 of 2 pods are updated'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 3, updatedReplicas: 1, readyReplicas: 2, availableReplicas: 2}

- name: Deployment/old-pods-left
  want: 'Progressing: 1 of 3 pods are not available, and old pods remain'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 3, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2}

- name: Deployment/not-ready
  want: 'Progressing: 0 of 2 pods are ready'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 2, updatedReplicas: 2}

- name: Deployment/not-available
  want: 'Progressing: 1 of 2 pods are available'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 1}

- name: Deployment/available-condition-false
  want: 'Progressing: Deployment does not have minimum availability'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {
      observedGeneration: 2, replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2,
      conditions: [{type: Available, status: 'False', reason: MinimumReplicasUnavailable, message: 'unavailable'}],
      }

- name: Deployment/deadline
  want: 'Failed: progress deadline exceeded: 0 of 2 pods are ready'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {
      observedGeneration: 2, replicas: 2, updatedReplicas: 2,
      conditions: [{type: Progressing, status: 'False', reason: ProgressDeadlineExceeded, message: 'timed out'}],
      }

- name: Deployment/deadline-with-ready-pods
  want: 'Failed: progress deadline exceeded'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {
      observedGeneration: 2, replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2,
      conditions: [{type: Progressing, status: 'False', reason: ProgressDeadlineExceeded, message: 'timed out'}],
      }

- name: Deployment/deadline-of-old-generation
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {
      observedGeneration: 1, replicas: 2, updatedReplicas: 2,
      conditions: [{type: Progressing, status: 'False', reason: ProgressDeadlineExceeded, message: 'timed out'}],
      }

- name: Deployment/quota
  want: 'Progressing: 0 of 2 pods are updated: exceeded quota'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {
      observedGeneration: 2,
      conditions: [{type: ReplicaFailure, status: 'True', reason: FailedCreate, message: 'exceeded quota'}],
      }

- name: Deployment/paused-complete
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2, paused: true}
    status: {
      observedGeneration: 2, replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2,
      conditions: [{type: Progressing, status: 'Unknown', reason: DeploymentPaused, message: 'paused'}],
      }

- name: Deployment/paused-with-new-template
  want: 'Progressing: Deployment is paused: 0 of 2 pods are updated'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 2, paused: true}
    status: {
      observedGeneration: 2, replicas: 2, readyReplicas: 2, availableReplicas: 2,
      conditions: [{type: Progressing, status: 'Unknown', reason: DeploymentPaused, message: 'paused'}],
      }

- name: Deployment/zero-replicas
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 0}
    status: {observedGeneration: 2}

- name: Deployment/scaling-down
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2}
    spec: {replicas: 0}
    status: {observedGeneration: 2, replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2}

- name: Deployment/deleted
  want: 'Progressing: Deployment is being deleted'
  differs: being deleted
  object:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web, generation: 2, deletionTimestamp: '2026-01-01T00:00:00Z'}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 2, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 2}

- name: ReplicaSet/ready
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 2, fullyLabeledReplicas: 2, readyReplicas: 2, availableReplicas: 2}

- name: ReplicaSet/no-status
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}

- name: ReplicaSet/old-generation
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 1, replicas: 2, fullyLabeledReplicas: 2, readyReplicas: 2, availableReplicas: 2}

- name: ReplicaSet/not-ready
  want: 'Progressing: 0 of 2 pods are ready'
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 2, fullyLabeledReplicas: 2}

- name: ReplicaSet/not-available
  want: 'Progressing: 1 of 2 pods are available'
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 2, fullyLabeledReplicas: 2, readyReplicas: 2, availableReplicas: 1}

- name: ReplicaSet/not-fully-labeled
  want: 'Progressing: 1 of 2 pods are fully labeled'
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 2, fullyLabeledReplicas: 1, readyReplicas: 2, availableReplicas: 2}

- name: ReplicaSet/quota
  want: 'Progressing: 0 of 2 pods are ready: exceeded quota'
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 2}
    status: {
      observedGeneration: 2,
      conditions: [{type: ReplicaFailure, status: 'True', reason: FailedCreate, message: 'exceeded quota'}],
      }

- name: ReplicaSet/zero-replicas
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 0}
    status: {observedGeneration: 2}

- name: ReplicaSet/scaling-down
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 1}
    status: {observedGeneration: 2, replicas: 2, fullyLabeledReplicas: 2, readyReplicas: 2, availableReplicas: 2}

- name: ReplicaSet/deleted
  want: 'Progressing: ReplicaSet is being deleted'
  differs: being deleted
  object:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web, generation: 2, deletionTimestamp: '2026-01-01T00:00:00Z'}
    spec: {replicas: 2}
    status: {observedGeneration: 2, replicas: 2, fullyLabeledReplicas: 2, readyReplicas: 2, availableReplicas: 2}

- name: StatefulSet/complete
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 3, updatedReplicas: 3,
      currentRevision: web-2, updateRevision: web-2,
      }

- name: StatefulSet/no-status
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}

- name: StatefulSet/old-generation
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}
    status: {
      observedGeneration: 1, replicas: 3, readyReplicas: 3, currentReplicas: 3, updatedReplicas: 3,
      currentRevision: web-2, updateRevision: web-2,
      }

- name: StatefulSet/creating
  want: 'Progressing: 1 of 3 pods are ready'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}
    status: {
      observedGeneration: 2, replicas: 2, readyReplicas: 1, currentReplicas: 2, updatedReplicas: 2,
      currentRevision: web-2, updateRevision: web-2,
      }

- name: StatefulSet/update-not-started
  want: 'Progressing: 0 of 3 pods are updated'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 3,
      currentRevision: web-1, updateRevision: web-2,
      }

- name: StatefulSet/updating
  want: 'Progressing: 1 of 3 pods are updated'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 2, updatedReplicas: 1,
      currentRevision: web-1, updateRevision: web-2,
      }

- name: StatefulSet/partition-complete
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 2}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 2, updatedReplicas: 1,
      currentRevision: web-1, updateRevision: web-2,
      }

- name: StatefulSet/partition-updating
  want: 'Progressing: 1 of 2 pods are updated'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 2, updatedReplicas: 1,
      currentRevision: web-1, updateRevision: web-2,
      }

- name: StatefulSet/partition-not-ready
  want: 'Progressing: 2 of 3 pods are ready'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 2}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 2, currentReplicas: 2, updatedReplicas: 1,
      currentRevision: web-1, updateRevision: web-2,
      }

- name: StatefulSet/partition-holds-every-pod
  want: 'Progressing: partition 3 holds back the update of every pod'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 3}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 3,
      currentRevision: web-1, updateRevision: web-2,
      }

- name: StatefulSet/partition-without-update
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 5}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 3, updatedReplicas: 3,
      currentRevision: web-2, updateRevision: web-2,
      }

- name: StatefulSet/no-parameters-complete
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 3, updatedReplicas: 3,
      currentRevision: web-2, updateRevision: web-2,
      }

- name: StatefulSet/no-parameters-updating
  want: 'Progressing: 1 of 3 pods are updated'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 2, updatedReplicas: 1,
      currentRevision: web-1, updateRevision: web-2,
      }

- name: StatefulSet/no-parameters-old-revision
  want: 'Progressing: revision web-2 is not current yet'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, updatedReplicas: 3,
      currentRevision: web-1, updateRevision: web-2,
      }

- name: StatefulSet/on-delete-old-pods
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: OnDelete}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 3,
      currentRevision: web-1, updateRevision: web-2,
      }

- name: StatefulSet/on-delete-not-ready
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: OnDelete}}
    status: {
      observedGeneration: 2, replicas: 1, currentReplicas: 1, updatedReplicas: 1,
      currentRevision: web-2, updateRevision: web-2,
      }

- name: StatefulSet/on-delete-old-generation
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  differs: OnDelete waits for the generation
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 3, updateStrategy: {type: OnDelete}}
    status: {
      observedGeneration: 1, replicas: 3, readyReplicas: 3, currentReplicas: 3, updatedReplicas: 3,
      currentRevision: web-2, updateRevision: web-2,
      }

- name: StatefulSet/zero-replicas
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 0, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}
    status: {observedGeneration: 2, currentRevision: web-2, updateRevision: web-2}

- name: StatefulSet/scaling-down
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2}
    spec: {replicas: 1, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 3, updatedReplicas: 3,
      currentRevision: web-2, updateRevision: web-2,
      }

- name: StatefulSet/deleted
  want: 'Progressing: StatefulSet is being deleted'
  differs: being deleted
  object:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web, generation: 2, deletionTimestamp: '2026-01-01T00:00:00Z'}
    spec: {replicas: 3, updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}}
    status: {
      observedGeneration: 2, replicas: 3, readyReplicas: 3, currentReplicas: 3, updatedReplicas: 3,
      currentRevision: web-2, updateRevision: web-2,
      }

- name: DaemonSet/complete
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, desiredNumberScheduled: 2, currentNumberScheduled: 2, numberMisscheduled: 0,
      numberReady: 2, updatedNumberScheduled: 2, numberAvailable: 2,
      }

- name: DaemonSet/no-status
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: RollingUpdate}}

- name: DaemonSet/old-generation
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 1, desiredNumberScheduled: 2, currentNumberScheduled: 2, numberMisscheduled: 0,
      numberReady: 2, updatedNumberScheduled: 2, numberAvailable: 2,
      }

- name: DaemonSet/not-scheduled
  want: 'Progressing: 1 of 2 pods are scheduled'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, desiredNumberScheduled: 2, currentNumberScheduled: 1, numberMisscheduled: 0,
      numberReady: 1, updatedNumberScheduled: 1, numberAvailable: 1,
      }

- name: DaemonSet/updating
  want: 'Progressing: 1 of 2 pods are updated'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, desiredNumberScheduled: 2, currentNumberScheduled: 2, numberMisscheduled: 0,
      numberReady: 2, updatedNumberScheduled: 1, numberAvailable: 2,
      }

- name: DaemonSet/not-ready
  want: 'Progressing: 0 of 2 pods are ready'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, desiredNumberScheduled: 2, currentNumberScheduled: 2, numberMisscheduled: 0,
      numberReady: 0, updatedNumberScheduled: 2,
      }

- name: DaemonSet/not-available
  want: 'Progressing: 1 of 2 pods are available'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, desiredNumberScheduled: 2, currentNumberScheduled: 2, numberMisscheduled: 0,
      numberReady: 2, updatedNumberScheduled: 2, numberAvailable: 1,
      }

- name: DaemonSet/no-nodes
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, desiredNumberScheduled: 0, currentNumberScheduled: 0, numberMisscheduled: 0,
      numberReady: 0,
      }

- name: DaemonSet/on-delete-old-pods
  want: 'Healthy'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: OnDelete}}
    status: {
      observedGeneration: 2, desiredNumberScheduled: 2, currentNumberScheduled: 2, numberMisscheduled: 0,
      numberReady: 1, numberAvailable: 1,
      }

- name: DaemonSet/on-delete-old-generation
  want: 'Progressing: the controller has not observed the latest generation; if this persists, check kube-controller-manager'
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2}
    spec: {updateStrategy: {type: OnDelete}}
    status: {
      observedGeneration: 1, desiredNumberScheduled: 2, currentNumberScheduled: 2, numberMisscheduled: 0,
      numberReady: 2, updatedNumberScheduled: 2, numberAvailable: 2,
      }

- name: DaemonSet/deleted
  want: 'Progressing: DaemonSet is being deleted'
  differs: being deleted
  object:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web, generation: 2, deletionTimestamp: '2026-01-01T00:00:00Z'}
    spec: {updateStrategy: {type: RollingUpdate}}
    status: {
      observedGeneration: 2, desiredNumberScheduled: 2, currentNumberScheduled: 2, numberMisscheduled: 0,
      numberReady: 2, updatedNumberScheduled: 2, numberAvailable: 2,
      }

- name: Job/complete
  want: 'Healthy'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 1}
    status: {succeeded: 1, conditions: [{type: Complete, status: 'True'}]}

- name: Job/no-status
  want: 'Progressing: 0 of 1 pods have succeeded'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 1}

- name: Job/running
  want: 'Progressing: 0 of 1 pods have succeeded'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 1}
    status: {active: 1}

- name: Job/retrying
  want: 'Progressing: 0 of 1 pods have succeeded'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 1}
    status: {active: 1, failed: 2}

- name: Job/partly-done
  want: 'Progressing: 2 of 3 pods have succeeded'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 3}
    status: {active: 1, succeeded: 2}

- name: Job/failed
  want: 'Failed: Job failed: BackoffLimitExceeded: backoff limit reached'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 1}
    status: {
      failed: 3,
      conditions: [{type: Failed, status: 'True', reason: BackoffLimitExceeded, message: 'backoff limit reached'}],
      }

- name: Job/about-to-fail
  want: 'Progressing: 0 of 1 pods have succeeded'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 1}
    status: {failed: 3, conditions: [{type: FailureTarget, status: 'True', reason: BackoffLimitExceeded}]}

- name: Job/failed-condition-false
  want: 'Progressing: 0 of 1 pods have succeeded'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 1}
    status: {active: 1, conditions: [{type: Failed, status: 'False'}]}

- name: Job/suspended
  want: 'Progressing: Job is suspended'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 1, suspend: true}
    status: {conditions: [{type: Suspended, status: 'True'}]}

- name: Job/suspended-after-completion
  want: 'Healthy'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 1, suspend: true}
    status: {succeeded: 1, conditions: [{type: Complete, status: 'True'}]}

- name: Job/zero-completions
  want: 'Healthy'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 0}
    status: {conditions: [{type: Complete, status: 'True'}]}

- name: Job/success-policy
  want: 'Progressing: Job is complete, but 1 of 3 pods succeeded and Spinnaker waits for all of them'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {completions: 3}
    status: {succeeded: 1, conditions: [{type: Complete, status: 'True'}]}

- name: Job/work-queue-complete
  want: 'Healthy'
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {parallelism: 2}
    status: {succeeded: 2, conditions: [{type: Complete, status: 'True'}]}

- name: Job/work-queue-running
  want: 'Progressing: Job is not complete yet'
  differs: a Job needs the Complete condition
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {parallelism: 2}
    status: {active: 1, succeeded: 1}

- name: Job/work-queue-failed
  want: 'Failed: Job failed: DeadlineExceeded'
  differs: the Failed condition always fails a Job
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2}
    spec: {parallelism: 2}
    status: {succeeded: 1, failed: 1, conditions: [{type: Failed, status: 'True', reason: DeadlineExceeded}]}

- name: Job/deleted
  want: 'Progressing: Job is being deleted'
  differs: being deleted
  object:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: web, generation: 2, deletionTimestamp: '2026-01-01T00:00:00Z'}
    spec: {completions: 1}
    status: {succeeded: 1, conditions: [{type: Complete, status: 'True'}]}

- name: Pod/ready
  want: 'Healthy'
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {phase: Running, observedGeneration: 2, conditions: [{type: Ready, status: 'True'}]}

- name: Pod/ready-without-generation
  want: 'Healthy'
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}

- name: Pod/old-generation
  want: 'Progressing: the kubelet has not observed the latest generation'
  differs: a running Pod must be ready with its latest spec
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {phase: Running, observedGeneration: 1, conditions: [{type: Ready, status: 'True'}]}

- name: Pod/succeeded
  want: 'Healthy'
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {phase: Succeeded, conditions: [{type: Ready, status: 'False'}]}

- name: Pod/no-status
  want: 'Progressing: Pod phase is unknown'
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}

- name: Pod/unknown
  want: 'Progressing: Pod phase is unknown'
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {phase: Unknown, conditions: [{type: Ready, status: 'True'}]}

- name: Pod/unschedulable
  want: 'Progressing: Pod is pending: no nodes available'
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {
      phase: Pending,
      conditions: [{type: PodScheduled, status: 'False', reason: Unschedulable, message: 'no nodes available'}],
      }

- name: Pod/image-pull
  want: 'Progressing: Pod is pending: container "app" is waiting (ImagePullBackOff)'
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {
      phase: Pending,
      initContainerStatuses: [{name: app, image: app, imageID: '', ready: false, restartCount: 0,
        state: {waiting: {reason: ImagePullBackOff}}}],
      }

- name: Pod/not-ready
  want: 'Progressing: Pod is not ready'
  differs: a running Pod must be ready with its latest spec
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {phase: Running, conditions: [{type: Ready, status: 'False'}]}

- name: Pod/crash-loop
  want: 'Progressing: Pod is not ready: container "app" is waiting (CrashLoopBackOff)'
  differs: a running Pod must be ready with its latest spec
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {
      phase: Running,
      conditions: [{type: Ready, status: 'False'}],
      containerStatuses: [{name: app, image: app, imageID: '', ready: false, restartCount: 0,
        state: {waiting: {reason: CrashLoopBackOff}}}],
      }

- name: Pod/failed
  want: 'Failed: Pod failed: container "app" exited with code 3'
  differs: a failed Pod does not recover
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {
      phase: Failed,
      containerStatuses: [{name: app, image: app, imageID: '', ready: false, restartCount: 0,
        state: {terminated: {exitCode: 3}}}],
      }

- name: Pod/evicted
  want: 'Failed: Pod failed: Evicted: low on memory'
  differs: a failed Pod does not recover
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2}
    spec: {containers: [{name: app}]}
    status: {phase: Failed, reason: Evicted, message: low on memory}

- name: Pod/deleted
  want: 'Progressing: Pod is being deleted'
  differs: being deleted
  object:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, generation: 2, deletionTimestamp: '2026-01-01T00:00:00Z'}
    spec: {containers: [{name: app}]}
    status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}
