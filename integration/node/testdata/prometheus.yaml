# A Prometheus that scrapes web.yaml. The node has no route to a public registry, so the pod mounts the binary.
apiVersion: v1
kind: Pod
metadata: {name: prometheus, labels: {app: prometheus}}
spec:
  volumes: [{name: program, hostPath: {path: PROGRAM, type: File}}]
  containers:
    - name: prometheus
      image: busybox:1.37
      volumeMounts: [{name: program, mountPath: /bin/prometheus, readOnly: true}]
      resources: {requests: {cpu: 200m}}
      readinessProbe: {httpGet: {port: 9090, path: /-/ready}, periodSeconds: 1, timeoutSeconds: 5}
      workingDir: /tmp
      command:
        - sh
        - -ec
        - |
          cat >prometheus.yml <<END
          scrape_configs:
            - {job_name: web, scrape_interval: 2s, metrics_path: /cgi-bin/metrics, static_configs: [{targets: [web]}]}
          END
          exec prometheus
---
apiVersion: v1
kind: Service
metadata: {name: prometheus}
spec: {selector: {app: prometheus}, ports: [{port: 9090}]}
