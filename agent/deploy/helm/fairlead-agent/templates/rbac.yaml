{{- if .Values.rbac.create }}
{{- $name := include "fairlead-agent.fullname" . }}
{{- $clusterName := include "fairlead-agent.clusterName" . }}
{{- $labels := include "fairlead-agent.labels" . }}
{{- $level := include "fairlead-agent.level" . }}
{{- $admin := eq $level "admin" }}
{{- if not (or $level .Values.rbac.extraRules) }}
{{- else if .Values.rbac.namespaces }}
{{- /* Releases of the same name in two namespaces must not share a Role. */}}
{{- $name = printf "%s.%s" $name .Release.Namespace }}
{{- range $namespace := .Values.rbac.namespaces }}
{{- if not $admin }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $namespace | quote }}
  labels: {{- $labels | nindent 4 }}
rules: {{- include "fairlead-agent.rules" (dict "level" $level "cluster" false "extra" $.Values.rbac.extraRules) | nindent 2 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  # roleRef is immutable, so each level has a separate binding.
  name: {{ $name }}-{{ default "extra" $level }}
  namespace: {{ $namespace | quote }}
  labels: {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $admin | ternary "ClusterRole" "Role" }}
  name: {{ $admin | ternary "cluster-admin" $name }}
{{- include "fairlead-agent.subject" $ }}
{{- end }}
{{- else }}
{{- if not $admin }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}
  labels: {{- $labels | nindent 4 }}
rules: {{- include "fairlead-agent.rules" (dict "level" $level "cluster" true "extra" .Values.rbac.extraRules) | nindent 2 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  # roleRef is immutable, so each level has a separate binding.
  name: {{ $clusterName }}-{{ default "extra" $level }}
  labels: {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $admin | ternary "cluster-admin" $clusterName }}
{{- include "fairlead-agent.subject" . }}
{{- end }}
{{- if .Values.rbac.impersonate }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}-impersonate
  labels: {{- include "fairlead-agent.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [users, groups], verbs: [impersonate]}
  - {apiGroups: [authentication.k8s.io], resources: [userextras/fairlead.io/execution], verbs: [impersonate]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterName }}-impersonate
  labels: {{- include "fairlead-agent.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $clusterName }}-impersonate
{{- include "fairlead-agent.subject" . }}
{{- end }}
{{- with .Values.token.certificateSecret }}
---
# Access to the Secret that stores the agent certificate. RBAC cannot restrict create by resource name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "fairlead-agent.fullname" $ }}-certificate
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "fairlead-agent.labels" $ | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ . | quote }}], verbs: [get, update]}
  {{- if ne . (include "fairlead-agent.tokenSecret" $) }}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "fairlead-agent.fullname" $ }}-certificate
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "fairlead-agent.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "fairlead-agent.fullname" $ }}-certificate
{{- include "fairlead-agent.subject" $ }}
{{- end }}
{{- end }}
