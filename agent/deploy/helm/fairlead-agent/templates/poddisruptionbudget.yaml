{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "fairlead-agent.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "fairlead-agent.labels" . | nindent 4 }}
spec:
  {{- with .Values.podDisruptionBudget }}
  {{- if not (kindIs "invalid" .maxUnavailable) }}
  maxUnavailable: {{ .maxUnavailable }}
  {{- else }}
  minAvailable: {{ .minAvailable }}
  {{- end }}
  {{- end }}
  {{- if semverCompare ">=1.27-0" .Capabilities.KubeVersion.Version }}
  # Agents are ready only while connected. Allow node drains even when no bridge is reachable.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels: {{- include "fairlead-agent.selector" . | nindent 6 }}
{{- end }}
