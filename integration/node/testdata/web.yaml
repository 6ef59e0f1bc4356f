# A web server that is always ready. It sends itself requests, and counts all requests in a Prometheus metric.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  minReadySeconds: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: web
          image: busybox:1.37
          env: [{name: RESPONSE, value: STATUS}]
          resources: {requests: {cpu: 50m}}
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, timeoutSeconds: 5}
          command:
            - sh
            - -ec
            - |
              mkdir /tmp/cgi-bin && cd /tmp/cgi-bin
              cat >index.cgi <<'END'
              #!/bin/sh
              echo "$RESPONSE" >>/tmp/requests
              printf 'Status: %s\r\n\r\n' "$RESPONSE"
              END
              cat >metrics <<'END'
              #!/bin/sh
              printf 'Content-Type: text/plain\r\n\r\nhttp_requests_total{code="%.3s"} ' "$RESPONSE"
              wc -l </tmp/requests
              END
              chmod +x *
              httpd -p 8080 -h /tmp
              while sleep 1; do wget -q -O /dev/null http://127.0.0.1:8080/ || true; done
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
