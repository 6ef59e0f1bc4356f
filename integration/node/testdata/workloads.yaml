# The type workload in workloads_test.go describes the fields.

# Releases that are ready for a while, and then fail.
- {name: exit-now, in: [gate, orca], run: exit 1, reason: &crash 'code 1\b'}
- {name: crash-1s, in: [race], run: sleep 1; exit 1, tag: crash, reason: *crash}
- {name: crash-3s, in: [gate, orca], run: sleep 3; exit 1, reason: *crash}
- {name: crash-20s, in: [gate, orca], run: sleep 20; exit 1, needsSoak: true, reason: *crash}
- {name: crash-55s, run: sleep 55; exit 1, reason: *crash}
- name: crash-55s-probed
  run: serve; sleep 55; exit 1
  container: &probed {readinessProbe: &probe {httpGet: {path: /, port: 8080}, periodSeconds: 2}}
  reason: *crash
- {name: crash-three-replicas, run: sleep 20; exit 1, spec: {replicas: 3}, reason: *crash}
- {name: crash-without-limit, run: sleep 3; exit 1, failAfter: 0s, reason: *crash}
- {name: crash-group-of-one, run: sleep 20; exit 1, alone: true, reason: *crash}
- {name: crash-daemon-set, kind: DaemonSet, run: sleep 20; exit 1, reason: *crash}
- {name: crash-min-ready, kind: StatefulSet, run: sleep 8; exit 1, spec: {minReadySeconds: 30}, reason: *crash}
- {name: oom-1s, run: sleep 1; allocate, tag: oom, reason: &oom OOMKilled}
- {name: ready-then-oom, in: [orca], run: serve; sleep 15; allocate, container: *probed, needsSoak: true, reason: *oom}
- name: ready-then-liveness
  in: [orca]
  run: serve; sleep 15; rm /tmp/index.html; idle
  container: {livenessProbe: *probe}
  needsSoak: true
  reason: liveness probe failed
- name: ready-then-sidecar-crash
  in: [orca]
  container: *probed
  sidecar: sleep 15; exit 1
  needsSoak: true
  reason: &sidecar 'container "?sidecar.*code 1\b'
- name: liveness-only
  run: idle
  container: {livenessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 1}}
  tag: unready
  reason: liveness probe failed

# Rollbacks. Without a soak, the canary of late-crash fails while the second wave starts.
- &late
  name: late-crash
  run: once || exit 1; sleep 30; serve; sleep 15; exit 1
  container: &slow
    readinessProbe: *probe
    startupProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 2, failureThreshold: 90}
  rollsBack: 1
  reason: *crash
- {<<: *late, name: late-crash-without-soak, waves: [{size: 1, soak: 0s}], rollsBack: 3}
- {name: broken-stateful-set, in: [orca], kind: StatefulSet, run: exit 1, container: *probed, rollsBack: 1, reason: *crash}

# Releases that are never ready.
- {name: exit-probed, in: [orca], run: exit 1, container: *probed, tag: crash, reason: 'crash loop, last exit code 1\b'}
- {name: oom-probed, in: [orca], run: allocate, container: *probed, tag: oom, reason: *oom}
- {name: missing-image, in: [orca], tag: missing, reason: cannot pull image .*not found}
- {name: bad-command, in: [orca], container: {command: [absent]}, reason: executable file not found}
- {name: init-crash, in: [orca], init: exit 1, reason: 'container "?init.*code 1\b'}
- {name: sidecar-crash, in: [orca], sidecar: exit 1, reason: *sidecar}
- {name: readiness, in: [orca], run: idle, container: *probed, tag: unready, reason: readiness probe}
- {name: startup, in: [orca], run: idle, container: {startupProbe: *probe}, tag: unready, reason: startup probe failed}
- name: liveness
  in: [orca]
  run: idle
  container: {readinessProbe: *probe, livenessProbe: *probe}
  tag: unready
  reason: liveness probe failed
- name: startup-30s
  run: idle
  container: {startupProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 1, failureThreshold: 30}}
  reason: startup probe failed
- name: missing-config-map
  in: [orca]
  container: {envFrom: [{configMapRef: {name: absent}}]}
  tag: ok
  reason: ConfigMap "absent" not found
- name: missing-key
  container: {env: [{name: A, valueFrom: {secretKeyRef: {name: empty, key: absent}}}]}
  needs: {apiVersion: v1, kind: Secret, metadata: {name: empty}}
  tag: ok
  reason: key "absent" not found in Secret "empty"
- {name: missing-secret-volume, volume: {secret: {secretName: absent}}, tag: ok, reason: Secret "absent" not found}
- {name: non-root, in: [orca], pod: {securityContext: {runAsNonRoot: true}}, reason: image will run as root}
- {name: node-selector, pod: {nodeSelector: {pool: absent}}, tag: ok, reason: node affinity/selector}
- {name: too-large, container: {resources: {requests: {cpu: 1000}}}, tag: ok, reason: Insufficient cpu}
- {name: missing-claim, volume: {persistentVolumeClaim: {claimName: absent}}, tag: ok, reason: '"absent" not found'}
- name: unbound-claim
  volume: {persistentVolumeClaim: {claimName: data}}
  needs:
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data}
    spec: {storageClassName: absent, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
  tag: ok
  reason: PersistentVolumeClaim "data" is not bound
- name: quota
  needs: {apiVersion: v1, kind: ResourceQuota, metadata: {name: small}, spec: {hard: {pods: "0"}}}
  tag: ok
  reason: 'exceeded quota: small'
- {name: admission, volume: &host {hostPath: {path: /absent, type: Directory}}, alone: true, reason: violates PodSecurity}
- name: evicted
  run: dd if=/dev/zero of=/tmp/large bs=1M count=5; idle
  container: {resources: {requests: {cpu: 20m}, limits: {ephemeral-storage: 1Mi}}}
  spec: {minReadySeconds: 120}
  reason: (?i)evicted
- {name: missing-host-path, volume: *host, reason: hostPath}
- {name: tiny-limit, container: {resources: {limits: {memory: 128m}}}, reason: memory limit}
- {name: job-failure, kind: Job, run: exit 1, spec: {backoffLimit: 0}, tag: crash, reason: '(?i)backoff ?limit'}

# Healthy releases. The slow ones need longer than their limit.
- {name: healthy, in: [gate, orca], tag: ok}
- {name: healthy-probed, in: [orca], container: *probed, tag: ok}
- {name: slow-startup-probe, in: [orca], run: &sleepy sleep 40; serve; idle, container: *slow}
- name: slow-initial-delay
  in: [orca]
  run: *sleepy
  container: {readinessProbe: {<<: *probe, initialDelaySeconds: 42}}
- {name: slow-init, in: [orca], init: sleep 40}
- {name: slow-readiness, run: sleep 60; serve; idle, container: *probed}
- {name: one-restart, run: once && sleep 1 && exit 1; idle, tag: flaky}
- {name: one-restart-probed, run: once && exit 1; serve; idle, container: *probed, tag: flaky}
- {name: scaled, during: scale}
- {name: scaled-probed, run: &warm sleep 5; serve; idle, container: *probed, during: scale}
- {name: drained, during: evict}
- {name: drained-probed, run: *warm, container: *probed, spec: {replicas: 2}, during: evict}
- {name: drained-stateful-set, kind: StatefulSet, run: *warm, container: *probed, during: evict}
- name: resized
  container: &resizable {resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]}
  during: resize
- {name: resized-probed, run: *warm, container: {<<: [*probed, *resizable]}, during: resize}
- {name: resized-then-crash, run: once && idle; sleep 5; exit 1, container: *resizable, during: resize, reason: *crash}
- name: job-three-failures
  in: [orca]
  kind: Job
  run: test -e /data/fixed
  volume: {configMap: {name: $NAME, optional: true}}
  during: fix-job
- name: job-three-restarts
  kind: Job
  run: echo >>/data/runs; test $(wc -l </data/runs) -gt 3
  pod: {restartPolicy: OnFailure}
