# Statuses of the custom resources that have a built-in rule, reduced to the fields that the rules read.
# A case has generation 2 unless its metadata says otherwise. "reason" is a part of the expected reason.

# Phases and messages: utils/rollout/rolloututil.go in argoproj/argo-rollouts.
- apiVersion: argoproj.io/v1alpha1
  kind: Rollout
  cases:
  - {name: stale, want: Progressing, reason: not observed, status: {observedGeneration: "1", phase: Healthy}}
  - {name: stale failure, want: Progressing, reason: not observed, status: {observedGeneration: "1", phase: Degraded}}
  - name: unread workload
    want: Progressing
    reason: Deployment "web" was not read
    spec: {workloadRef: {apiVersion: apps/v1, kind: Deployment, name: web}}
    status: {observedGeneration: "2", phase: Healthy, workloadObservedGeneration: "1"}
  - name: progressing
    want: Progressing
    reason: more replicas need to be updated
    status: {observedGeneration: "2", phase: Progressing, message: more replicas need to be updated}
  - name: paused
    want: Progressing
    reason: "phase is Paused: manually paused"
    status: {observedGeneration: "2", phase: Paused, message: manually paused}
  - {name: no phase, want: Progressing, reason: no phase, status: {observedGeneration: "2"}}
  - {name: healthy, want: Healthy, status: {observedGeneration: "2", phase: Healthy}}
  - name: failed
    want: Failed
    reason: "phase is Degraded: InvalidSpec"
    status: {observedGeneration: "2", phase: Degraded, message: "InvalidSpec: The Rollout is invalid"}

# Conditions: pkg/apis/serving/v1/service_lifecycle.go in knative/serving. The failure: the Service test data in
# argoproj/argo-cd.
- apiVersion: serving.knative.dev/v1
  kind: Service
  cases:
  - name: stale
    want: Progressing
    reason: not observed
    status: {observedGeneration: 1, conditions: [{type: Ready, status: "True"}]}
  - name: stale failure
    want: Progressing
    reason: not observed
    status: {observedGeneration: 1, conditions: [{type: Ready, status: "False", reason: RevisionFailed}]}
  - name: progressing
    want: Progressing
    reason: "Ready is Unknown: TrafficNotMigrated"
    status:
      observedGeneration: 2
      conditions:
      - {type: ConfigurationsReady, status: "True"}
      - {type: Ready, status: Unknown, reason: TrafficNotMigrated, message: Traffic is not yet migrated to the latest revision.}
  - {name: healthy, want: Healthy, status: {observedGeneration: 2, conditions: [{type: Ready, status: "True"}]}}
  - name: failed
    want: Failed
    reason: Revision "helloworld-00002" failed
    status:
      observedGeneration: 2
      conditions:
      - {type: Ready, status: "False", reason: RevisionFailed, message: Revision "helloworld-00002" failed with message}
      - {type: RoutesReady, status: "True"}

# The failure: the issuing controller in cert-manager/cert-manager. The first issuance: the Certificate test data in
# argoproj/argo-cd.
- apiVersion: cert-manager.io/v1
  kind: Certificate
  cases:
  - name: stale
    want: Progressing
    reason: not observed
    status: {conditions: [{type: Ready, status: "True", observedGeneration: 1}]}
  - name: stale failure
    want: Progressing
    reason: Ready is False
    status:
      conditions:
      - {type: Ready, status: "False", reason: DoesNotExist, observedGeneration: 2}
      - {type: Issuing, status: "False", reason: Failed, observedGeneration: 1}
  - name: progressing
    want: Progressing
    reason: Secret does not exist
    status:
      conditions:
      - {type: Ready, status: "False", reason: DoesNotExist, message: Issuing certificate as Secret does not exist, observedGeneration: 2}
      - {type: Issuing, status: "True", reason: DoesNotExist, observedGeneration: 2}
  - {name: healthy, want: Healthy, status: {conditions: [{type: Ready, status: "True", observedGeneration: 2}]}}
  - name: failed renewal
    want: Healthy
    status:
      conditions:
      - {type: Ready, status: "True", observedGeneration: 2}
      - {type: Issuing, status: "False", reason: Failed, observedGeneration: 2}
  - name: failed
    want: Failed
    reason: has failed to complete
    status:
      conditions:
      - {type: Ready, status: "False", reason: DoesNotExist, observedGeneration: 2}
      - {type: Issuing, status: "False", reason: Failed, message: The certificate request has failed to complete and will be retried, observedGeneration: 2}

# The failure: the HelmRelease documentation of Flux. The others: the HelmRelease test data in argoproj/argo-cd.
- apiVersion: helm.toolkit.fluxcd.io/v2
  kind: HelmRelease
  cases:
  - name: stale
    want: Progressing
    reason: not observed
    status: {observedGeneration: 1, conditions: [{type: Ready, status: "True", observedGeneration: 1}]}
  - {name: no conditions, want: Progressing, reason: no Ready condition, status: {observedGeneration: 2}}
  - name: progressing
    want: Progressing
    reason: Running 'upgrade' action
    status:
      observedGeneration: 1
      conditions:
      - {type: Reconciling, status: "True", reason: Progressing, observedGeneration: 2}
      - {type: Ready, status: Unknown, reason: Progressing, message: Running 'upgrade' action with timeout of 5m0s, observedGeneration: 2}
  - name: failed with RetryOnFailure
    want: Failed
    reason: "Ready is False: UpgradeFailed"
    status:
      observedGeneration: 2
      conditions: &failedUpgrade
      - {type: Reconciling, status: "True", reason: ProgressingWithRetry, message: retrying after 5m0s, observedGeneration: 2}
      - &upgradeFailed {type: Ready, status: "False", reason: UpgradeFailed, observedGeneration: 2}
  - {name: retries left, want: Progressing, reason: UpgradeFailed, status: {observedGeneration: 1, conditions: *failedUpgrade}}
  - name: remediating
    want: Progressing
    reason: UpgradeFailed
    status: {observedGeneration: 2, conditions: [{type: Reconciling, status: "True", reason: Progressing}, *upgradeFailed]}
  - name: retrying
    want: Progressing
    reason: ProgressingWithRetry
    status:
      observedGeneration: 2
      conditions:
      - {type: Reconciling, status: "True", reason: ProgressingWithRetry, observedGeneration: 2}
      - {type: Ready, status: "False", reason: RollbackSucceeded, observedGeneration: 2}
  - name: healthy
    want: Healthy
    status:
      observedGeneration: 2
      conditions:
      - {type: Ready, status: "True", reason: InstallSucceeded, observedGeneration: 2}
      - {type: Released, status: "True", reason: InstallSucceeded, observedGeneration: 1}
  - name: failed
    want: Failed
    reason: "after 1 attempt(s); Ready is False: TestFailed"
    status:
      observedGeneration: 2
      conditions:
      - {type: Stalled, status: "True", reason: RetriesExceeded, message: Failed to install after 1 attempt(s), observedGeneration: 2}
      - {type: Ready, status: "False", reason: TestFailed, observedGeneration: 2}

# Conditions: internal/controller/apiextensions/claim/reconciler.go in crossplane/crossplane.
- apiVersion: database.example.org/v1alpha1
  kind: PostgreSQLInstance
  spec: {compositeDeletePolicy: Background}
  cases:
  - name: stale
    want: Progressing
    reason: not observed
    status:
      conditions:
      - {type: Synced, status: "True", reason: ReconcileSuccess, observedGeneration: 1}
      - {type: Ready, status: "True", reason: Available, observedGeneration: 1}
  - name: stale failure
    want: Progressing
    reason: not observed
    status: {conditions: [{type: Synced, status: "False", reason: ReconcileError, observedGeneration: 1}]}
  - name: progressing
    want: Progressing
    reason: Claim is waiting
    status:
      conditions:
      - {type: Synced, status: "True", reason: ReconcileSuccess}
      - {type: Ready, status: "False", reason: Waiting, message: Claim is waiting for composite resource to become Ready}
  - name: paused
    want: Progressing
    reason: ReconcilePaused
    status:
      conditions: [{type: Synced, status: "False", reason: ReconcilePaused}, {type: Ready, status: "True", reason: Available}]
  - name: became ready
    want: Healthy
    status:
      conditions:
      - &syncedAtNoon {type: Synced, status: "True", observedGeneration: 2, lastTransitionTime: "2026-01-02T12:00:00Z"}
      - {type: Ready, status: "True", observedGeneration: 2, lastTransitionTime: "2026-01-02T12:04:00Z"}
  - name: created before Crossplane 2.0
    want: Healthy
    metadata:
      generation: 4
      managedFields:
      - {manager: kubectl-client-side-apply, time: "2026-01-02T12:00:00Z", fieldsV1: {"f:spec": {}}}
      - {manager: crossplane, time: "2026-01-02T12:30:00Z", fieldsV1: {"f:spec": {}}}
    status: &readyWithoutGeneration
      conditions:
      - {type: Synced, status: "True", lastTransitionTime: "2026-01-02T12:00:00Z"}
      - {type: Ready, status: "True", lastTransitionTime: "2026-01-02T12:04:00Z"}
  - name: changed after it was ready, before Crossplane 2.0
    want: Progressing
    reason: health is unknown
    metadata:
      generation: 5
      managedFields: [{manager: kubectl-client-side-apply, time: "2026-01-02T13:00:00Z", fieldsV1: {"f:spec": {}}}]
    status: *readyWithoutGeneration
  - name: updated while ready
    want: Progressing
    reason: health.rules
    metadata: {generation: 2, creationTimestamp: "2026-01-01T12:00:00Z"}
    status: &restamped
      conditions: [*syncedAtNoon, {type: Ready, status: "True", observedGeneration: 2, lastTransitionTime: "2026-01-02T12:00:01Z"}]
  - {name: ready upon creation, want: Healthy, metadata: {generation: 2, creationTimestamp: "2026-01-02T11:59:59Z"}, status: *restamped}
  - name: no generations
    want: Progressing
    reason: health.rules
    status: &syncedAndReady
      conditions:
      - {type: Synced, status: "True", lastTransitionTime: "2026-01-02T12:00:00Z"}
      - {type: Ready, status: "True", lastTransitionTime: "2026-01-02T12:04:00Z"}
  - {name: never changed, want: Healthy, metadata: {generation: 1}, status: *syncedAndReady}
  - name: failed
    want: Failed
    reason: "Synced is False: ReconcileError"
    status: &failedUpdate
      conditions: [{type: Synced, status: "False", reason: ReconcileError}, {type: Ready, status: "True", reason: Available}]
- apiVersion: storage.example.org/v1
  kind: Bucket
  cases:
  - name: claim recognized by its finalizer
    want: Failed
    reason: ReconcileError
    metadata: {finalizers: [finalizer.apiextensions.crossplane.io]}
    status: *failedUpdate
  - name: composite updated while ready
    want: Progressing
    reason: health.rules
    metadata: &composite {generation: 2, finalizers: [composite.apiextensions.crossplane.io]}
    status: *restamped
  - {name: composite with unsynced resources, want: Progressing, reason: ReconcileError, metadata: *composite, status: *failedUpdate}

# pkg/reconciler/managed in crossplane/crossplane-runtime, and pkg/controller/api.go in crossplane/upjet.
- apiVersion: rds.aws.upbound.io/v1beta1
  kind: Instance
  spec: {forProvider: {}}
  cases:
  - {name: healthy, want: Healthy, status: {conditions: [&synced {type: Synced, status: "True"}, &ready {type: Ready, status: "True"}]}}
  - {name: failed update, want: Failed, reason: ReconcileError, status: *failedUpdate}
  - name: error during creation
    want: Progressing
    reason: ReconcileError
    status: {conditions: [{type: Synced, status: "False", reason: ReconcileError}]}
  - name: update that refers to a new resource
    want: Progressing
    reason: cannot resolve references
    status: {conditions: [*ready, {type: Synced, status: "False", reason: ReconcileError, message: "cannot resolve references: x"}]}
  - name: failed asynchronous update
    want: Progressing
    reason: AsyncUpdateFailure
    status: {conditions: [*ready, *synced, {type: LastAsyncOperation, status: "False", reason: AsyncUpdateFailure}]}

# apis/v1 in kubernetes-sigs/gateway-api.
- apiVersion: gateway.networking.k8s.io/v1
  kind: GatewayClass
  cases:
  - {name: healthy, want: Healthy, status: {conditions: [&accepted {type: Accepted, status: "True", observedGeneration: 2}]}}
  - {name: new, want: Progressing, reason: Pending, status: {conditions: [{type: Accepted, status: Unknown, reason: Pending}]}}
  - {name: failed, want: Failed, reason: Unsupported, status: {conditions: [{type: Accepted, status: "False", reason: Unsupported}]}}
- apiVersion: gateway.networking.k8s.io/v1
  kind: Gateway
  cases:
  - name: healthy
    want: Healthy
    status: {conditions: &programmed [*accepted, {type: Programmed, status: "True"}], listeners: [{name: web, conditions: *programmed}]}
  - name: no address yet
    want: Progressing
    reason: AddressNotAssigned
    status: {conditions: [*accepted, {type: Programmed, status: "False", reason: AddressNotAssigned}]}
  - name: no certificate yet
    want: Progressing
    reason: 'listener "tls": ResolvedRefs is False'
    status: {conditions: *programmed, listeners: [{name: tls, conditions: [&unresolved {type: ResolvedRefs, status: "False"}]}]}
  - {name: failed, want: Failed, reason: UnsupportedAddress, status: {conditions: [{type: Accepted, status: "False", reason: UnsupportedAddress}]}}
- apiVersion: gateway.networking.k8s.io/v1
  kind: HTTPRoute
  spec: {parentRefs: [{name: edge}, {name: edge, namespace: infra}]}
  cases:
  - name: healthy, with a leftover parent
    want: Healthy
    metadata: {generation: 2, namespace: shop}
    status:
      parents:
      - {parentRef: {name: edge, namespace: shop}, conditions: [*accepted]}
      - &infra {parentRef: {name: edge, namespace: infra}, conditions: [*accepted]}
      - {parentRef: {name: old}, conditions: [{type: Accepted, status: "False", reason: UnsupportedValue, observedGeneration: 1}]}
  - {name: missing parent, want: Progressing, reason: 'parent "edge" has not reported', status: {parents: [*infra]}}
  - name: stale
    want: Progressing
    reason: has not reported
    status: {parents: [*infra, {parentRef: {name: edge}, conditions: [{type: Accepted, status: "True", observedGeneration: 1}]}]}
  - name: no backend yet
    want: Progressing
    reason: 'parent "edge": ResolvedRefs is False'
    status: {parents: [*infra, {parentRef: {name: edge}, conditions: [*accepted, *unresolved]}]}
  - name: failed behind a waiting parent
    want: Failed
    reason: UnsupportedValue
    status:
      parents:
      - {parentRef: {name: edge, namespace: infra}, conditions: [{type: Accepted, status: Unknown}]}
      - {parentRef: {name: edge}, conditions: [{type: Accepted, status: "False", reason: UnsupportedValue}]}
- apiVersion: gateway.networking.k8s.io/v1
  kind: BackendTLSPolicy
  cases:
  - {name: healthy, want: Healthy, status: {ancestors: [{ancestorRef: {name: edge}, conditions: [*accepted]}]}}
  - name: one stale ancestor
    want: Progressing
    reason: not observed
    status: {ancestors: [{conditions: [*accepted]}, {conditions: [{type: Accepted, status: "True", observedGeneration: 1}]}]}
  - {name: unused, want: Progressing, reason: no ancestor has reported, status: {ancestors: []}}

# pkg/controllers in external-secrets/external-secrets.
- apiVersion: external-secrets.io/v1
  kind: ExternalSecret
  cases:
  - {name: healthy, want: Healthy, status: {syncedResourceVersion: 2-abc, conditions: [*ready]}}
  - {name: stale, want: Progressing, reason: not observed, status: &syncedBefore {syncedResourceVersion: 1-abc, conditions: [*ready]}}
  - {name: created once, want: Healthy, spec: {refreshPolicy: CreatedOnce}, status: *syncedBefore}
  - {name: never refreshed, want: Healthy, spec: {refreshInterval: 0s}, status: *syncedBefore}
  - {name: refreshed on change, want: Progressing, spec: {refreshInterval: 0s, refreshPolicy: OnChange}, status: *syncedBefore}
  - name: store not ready yet
    want: Progressing
    reason: SecretSyncedError
    status: {syncedResourceVersion: 1-abc, conditions: [{type: Ready, status: "False", reason: SecretSyncedError}]}
- apiVersion: external-secrets.io/v1alpha1
  kind: PushSecret
  cases:
  - {name: stale, want: Progressing, reason: not observed, spec: {refreshInterval: 0s}, status: *syncedBefore}

# pkg/controller/controller.go in bitnami-labs/sealed-secrets.
- apiVersion: bitnami.com/v1alpha1
  kind: SealedSecret
  cases:
  - {name: healthy, want: Healthy, status: {observedGeneration: 2, conditions: [*synced]}}
  - name: failed
    want: Failed
    reason: no key could decrypt
    status: {observedGeneration: 2, conditions: [&unsynced {type: Synced, status: "False", message: no key could decrypt secret (a)}]}
  - {name: stale failure, want: Progressing, reason: not observed, status: {observedGeneration: 1, conditions: [*unsynced]}}

# controllers/keda and pkg/scaling in kedacore/keda.
- apiVersion: keda.sh/v1alpha1
  kind: ScaledObject
  cases:
  - {name: idle, want: Healthy, status: {conditions: [*ready, {type: Active, status: "False"}, {type: Fallback, status: Unknown}]}}
  - {name: fallback, want: Progressing, reason: Fallback is True, status: {conditions: [*ready, {type: Fallback, status: "True"}]}}
  - name: no target yet
    want: Progressing
    reason: ScaledObjectCheckFailed
    status: {conditions: [{type: Ready, status: "False", reason: ScaledObjectCheckFailed}]}

# StatusUtils.java and the topic operator in strimzi/strimzi-kafka-operator.
- apiVersion: kafka.strimzi.io/v1
  kind: Kafka
  cases:
  - {name: healthy, want: Healthy, status: {observedGeneration: 2, conditions: [{type: Warning, status: "True"}, *ready]}}
  - name: no node pool yet
    want: Progressing
    reason: "NotReady is True: InvalidConfigurationException"
    status: {observedGeneration: 2, conditions: [{type: NotReady, status: "True", reason: InvalidConfigurationException}]}
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaTopic
  cases:
  - {name: broker error, want: Progressing, reason: KafkaError, status: {conditions: [{type: Ready, status: "False", reason: KafkaError}]}}
  - {name: failed, want: Failed, reason: NotSupported, status: {conditions: [{type: Ready, status: "False", reason: NotSupported}]}}

# pkg/operator in prometheus-operator/prometheus-operator.
- apiVersion: monitoring.coreos.com/v1
  kind: Prometheus
  cases:
  - name: healthy
    want: Healthy
    status:
      replicas: 2
      updatedReplicas: 2
      conditions: &available [&reconciled {type: Reconciled, status: "True"}, {type: Available, status: "True"}]
  - {name: old pods, want: Progressing, reason: 0 of 2 pods, status: {replicas: 2, updatedReplicas: 0, conditions: *available}}
  - name: starting
    want: Progressing
    reason: NoPodReady
    status: {conditions: [*reconciled, {type: Available, status: "False", reason: NoPodReady}]}

# Any other kind uses the conditions that kstatus defines.
- apiVersion: example.com/v1
  kind: Queue
  cases:
  - {name: no status, want: Progressing, reason: Queue has no status yet}
  - {name: empty status, want: Progressing, reason: Queue has no status yet, status: {}}
  - {name: no evidence, want: Progressing, reason: no Ready condition, status: {url: x}}
  - {name: malformed conditions, want: Progressing, reason: no Ready condition, status: {conditions: [1, null]}}
  - {name: only observed, want: Progressing, reason: rule for Queue.example.com to health.rules, status: {observedGeneration: 2}}
  - {name: fix without a status, want: Progressing, reason: 'set fairlead.io/wait to "false"'}
  - name: other conditions
    want: Progressing
    reason: health.rules
    status: {observedGeneration: 2, conditions: [{type: Available, status: "False"}]}
  - {name: ready but not synced, want: Progressing, reason: Synced is False, status: *failedUpdate}
  - {name: ready but degraded, want: Progressing, reason: Degraded is True, status: {conditions: [*ready, {type: Degraded, status: "True"}]}}
  - {name: never observed, want: Progressing, reason: not observed, status: {observedGeneration: -1}}
  - {name: ready, want: Healthy, status: {conditions: [{type: Ready, status: "True"}, {type: Stalled, status: "False"}]}}
  - {name: not ready, want: Progressing, reason: Ready is False, status: {conditions: [{type: Ready, status: "False"}]}}
  - name: reconciling
    want: Progressing
    reason: Reconciling is True
    status: {conditions: [{type: Ready, status: "True"}, {type: Reconciling, status: "True"}]}
  - {name: stalled, want: Failed, reason: Stalled is True, status: {conditions: [{type: Stalled, status: "True"}]}}
  - name: stale stall
    want: Progressing
    reason: not observed
    status: {conditions: [{type: Stalled, status: "True", observedGeneration: 1}]}
  - name: deleted
    want: Progressing
    reason: Queue is being deleted
    metadata: {deletionTimestamp: "2026-01-01T00:00:00Z"}
    status: {conditions: [{type: Ready, status: "True"}]}
