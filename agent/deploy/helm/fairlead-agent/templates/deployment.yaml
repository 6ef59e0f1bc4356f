apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "fairlead-agent.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "fairlead-agent.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {{- include "fairlead-agent.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "fairlead-agent.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{- end }}
      annotations:
        # Restart the pods when the token or a non-reloadable setting changes.
        checksum/config: {{ include "fairlead-agent.fixed" . | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{- end }}
    spec:
      serviceAccountName: {{ include "fairlead-agent.serviceAccount" . }}
      {{- if ne (include "fairlead-agent.usesServiceAccount" .) "true" }}
      automountServiceAccountToken: false
      {{- end }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext: {{- include "fairlead-agent.podSecurity" . | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: agent
          {{- with include "fairlead-agent.imageWarning" . }}
          # {{ . }}
          {{- end }}
          image: {{ include "fairlead-agent.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [--config, /opt/fairlead/config/fairlead-agent.yml]
          env: {{- include "fairlead-agent.env" . | nindent 12 }}
          {{- $config := include "fairlead-agent.config" . | fromYaml }}
          ports:
            - {name: health, containerPort: {{ int $config.server.port }}}
            - {name: metrics, containerPort: {{ int $config.prometheus.port }}}
          # The agent is ready when it is connected to a bridge. Cluster problems do not fail the liveness probe.
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 10
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 20
            timeoutSeconds: 5
            failureThreshold: 6
          securityContext: {{- include "fairlead-agent.containerSecurity" . | nindent 12 }}
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts: {{- include "fairlead-agent.mounts" . | nindent 12 }}
      volumes: {{- include "fairlead-agent.volumes" . | nindent 8 }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
