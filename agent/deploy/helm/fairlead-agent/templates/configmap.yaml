{{- include "fairlead-agent.check" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "fairlead-agent.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "fairlead-agent.labels" . | nindent 4 }}
data:
  fairlead-agent.yml: |
    {{- include "fairlead-agent.config" (set . "cacheFields" (include "fairlead-agent.defaultCacheFields" .)) | nindent 4 }}
