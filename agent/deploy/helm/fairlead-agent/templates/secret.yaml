{{- if and .Values.token.value (not .Values.token.secretName) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "fairlead-agent.tokenSecret" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "fairlead-agent.labels" . | nindent 4 }}
  annotations:
    # If Spinnaker deploys the agent, it must not rename the Secret, which the agent can access only by name.
    strategy.spinnaker.io/versioned: "false"
    {{- if eq .Values.token.certificateSecret (include "fairlead-agent.tokenSecret" .) }}
    # The agent stores its key here, so the Secret must outlast a reinstall, or a switch to token.secretName.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    kustomize.toolkit.fluxcd.io/prune: disabled
    {{- end }}
type: Opaque
{{- /* With data instead, a rollback to a chart with stringData would delete the agent's key. */}}
stringData:
  {{ .Values.token.key }}: {{ .Values.token.value | quote }}
{{- end }}
