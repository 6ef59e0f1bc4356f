{{- /* A tool that applies the output of `helm template` would run the Job immediately. */ -}}
{{- if and .Values.uninstall.removeAccounts (include "fairlead-agent.hasCluster" .) }}
# Removes the accounts and their cached resources from Clouddriver before the release is deleted.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "fairlead-agent.fullname" . }}-leave
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "fairlead-agent.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 300
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ include "fairlead-agent.name" . }}-leave
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ include "fairlead-agent.serviceAccount" . }}
      # The Job contacts the API server only to access the stored agent certificate.
      automountServiceAccountToken: {{ ne .Values.token.certificateSecret "" }}
      securityContext: {{- include "fairlead-agent.podSecurity" . | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: leave
          image: {{ include "fairlead-agent.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [leave, --config, /opt/fairlead/config/fairlead-agent.yml]
          env: {{- include "fairlead-agent.env" . | nindent 12 }}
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
{{- end }}
