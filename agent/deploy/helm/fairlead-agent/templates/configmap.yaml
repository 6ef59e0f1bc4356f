{{- include "fairlead-agent.check" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "fairlead-agent.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "fairlead-agent.labels" . | nindent 4 }}
  annotations:
    # If Spinnaker deploys the agent, it must not rename the ConfigMap, which the running agent reloads.
    strategy.spinnaker.io/versioned: "false"
data:
  fairlead-agent.yml: |
    {{- include "fairlead-agent.config" . | nindent 4 }}
