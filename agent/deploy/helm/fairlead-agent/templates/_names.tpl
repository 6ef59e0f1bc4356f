{{- define "fairlead-agent.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" -}}
{{- end }}

{{/* Truncated to 52 characters, so that names with suffixes and Job pod names fit in 63. */}}
{{- define "fairlead-agent.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 52 | trimSuffix "-" -}}
{{- else if contains (include "fairlead-agent.name" .) .Release.Name -}}
{{- .Release.Name | trunc 52 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name (include "fairlead-agent.name" .) | trunc 52 | trimSuffix "-" -}}
{{- end -}}
{{- end }}

{{/* The prefix of cluster-scoped names, which no release in another namespace shares. After a namespace with a hyphen,
another hyphen would be ambiguous: team-a and b, or team and a-b. */}}
{{- define "fairlead-agent.clusterName" -}}
{{- $separator := contains "-" .Release.Namespace | ternary "." "-" -}}
{{- print .Release.Namespace $separator (include "fairlead-agent.fullname" .) -}}
{{- end }}

{{- define "fairlead-agent.selector" -}}
app.kubernetes.io/name: {{ include "fairlead-agent.name" . }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* A version as a label value. Flux appends "+DIGEST" to the chart's version. */}}
{{- define "fairlead-agent.labelValue" -}}
{{- . | replace "+" "_" | trunc 63 | trimAll "-._" | quote -}}
{{- end }}

{{- define "fairlead-agent.labels" -}}
{{ include "fairlead-agent.selector" . }}
app.kubernetes.io/version: {{ include "fairlead-agent.labelValue" .Chart.AppVersion }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/part-of: fairlead
helm.sh/chart: {{ include "fairlead-agent.labelValue" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end }}

{{- define "fairlead-agent.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "fairlead-agent.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end }}

{{- define "fairlead-agent.image" -}}
{{- if .Values.image.digest -}}
{{- printf "%s@%s" .Values.image.repository .Values.image.digest -}}
{{- else -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end -}}
{{- end }}

{{/* What to set if the image is a placeholder. Empty otherwise. The placeholders are not spelled out in full, because
a release replaces them. */}}
{{- define "fairlead-agent.imageWarning" -}}
{{- $fixes := list -}}
{{- if regexMatch "^ghcr[.]io/fairlead/" .Values.image.repository -}}
{{- $fixes = append $fixes "image.repository to REGISTRY/fairlead-agent" -}}
{{- end -}}
{{- if and (hasPrefix "0.0.0-" .Chart.AppVersion) (not (or .Values.image.tag .Values.image.digest)) -}}
{{- $fixes = append $fixes "image.tag to the version that you pushed" -}}
{{- end -}}
{{- if $fixes -}}
WARNING: {{ include "fairlead-agent.image" . }} is a placeholder that is not published. Run "make push REGISTRY=REGISTRY", and set {{ join " and " $fixes }}.
{{- end -}}
{{- end }}

{{/* The Secret with the enrollment token. Empty if the agent uses a client certificate. */}}
{{- define "fairlead-agent.tokenSecret" -}}
{{- if .Values.token.secretName -}}
{{- .Values.token.secretName -}}
{{- else if .Values.token.value -}}
{{- printf "%s-token" (include "fairlead-agent.fullname" .) -}}
{{- end -}}
{{- end }}
