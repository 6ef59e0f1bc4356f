{{/* An omitted rbac.namespaces grants access to the whole cluster. An empty one can be the result of a failed template. */}}

{{/* Not empty if rbac.namespaces is set but empty, and the chart therefore grants cluster-wide permissions. */}}
{{- define "fairlead-agent.namespacesWarning" -}}
{{- $isEmpty := and (hasKey .Values.rbac "namespaces") (not .Values.rbac.namespaces) -}}
{{- $hasRules := or (include "fairlead-agent.level" .) .Values.rbac.extraRules -}}
{{- if and .Values.rbac.create $isEmpty $hasRules -}}
WARNING: rbac.namespaces is empty, so the agent has access to the whole cluster. List the namespaces, or remove the key.
{{- end -}}
{{- end }}

{{/* Rejects an empty rbac.namespaces if the agent is meant to be limited: its installed release is, or an account's own
list is empty too. Other values get only the warning, because [] was the default up to 0.5. */}}
{{- define "fairlead-agent.checkNamespaces" -}}
{{- if include "fairlead-agent.namespacesWarning" . -}}
{{- $expectsLimit := lookup "v1" "ConfigMap" .Release.Namespace (include "fairlead-agent.fullname" .) -}}
{{- $hasUnlimitedAccount := false -}}
{{- range .Values.accounts -}}
{{- $hasEmptyList := and (hasKey . "namespaces") (not .namespaces) -}}
{{- if and .serviceAccount $hasEmptyList }}{{ $expectsLimit = true }}{{ end -}}
{{- /* The chart would reject such an account with any list of namespaces. */ -}}
{{- if and .serviceAccount (not .onlyNamespacedResources) }}{{ $hasUnlimitedAccount = true }}{{ end -}}
{{- end -}}
{{- if and $expectsLimit (not $hasUnlimitedAccount) -}}
{{- if not (include "fairlead-agent.hasClusterRoleBinding" .) -}}
{{- fail "rbac.namespaces is empty; list the namespaces, or remove the key to grant access to the whole cluster" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Not empty if the installed release has cluster-wide permissions, under the current name or that of 0.5. */}}
{{- define "fairlead-agent.hasClusterRoleBinding" -}}
{{- $previousName := printf "%s-%s" .Release.Namespace (include "fairlead-agent.fullname" .) -}}
{{- range $name := list (include "fairlead-agent.clusterName" .) $previousName | uniq -}}
{{- range $level := list "deploy" "view" "admin" "extra" -}}
{{- if lookup "rbac.authorization.k8s.io/v1" "ClusterRoleBinding" "" (printf "%s-%s" $name $level) }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end }}
