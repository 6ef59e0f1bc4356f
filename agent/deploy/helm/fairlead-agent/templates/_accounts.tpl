{{/* Rejects the account names and labels that the agent rejects, because an agent without accounts is still ready. */}}
{{- define "fairlead-agent.checkAccounts" -}}
{{- range $index, $account := .Values.accounts -}}
{{- $name := trim $account.name -}}
{{- /* Without a cluster, a later step such as envsubst can still replace a placeholder. */ -}}
{{- if and (contains "${" $name) (not (include "fairlead-agent.hasCluster" $)) -}}
{{- $name = replace "${" "" $name -}}
{{- end -}}
{{- with include "fairlead-agent.accountNameProblem" $name -}}
{{- fail (printf "accounts[%d].name: %q %s" $index $account.name .) -}}
{{- end -}}
{{- if kindIs "map" $account.labels -}}
{{- include "fairlead-agent.checkAccountLabels" (dict "field" (printf "accounts[%d].labels" $index) "labels" $account.labels) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Why an account name is invalid, or empty. values.schema.json rejects the characters that Spinnaker reserves. */}}
{{- define "fairlead-agent.accountNameProblem" -}}
{{- if contains "${" . -}}
contains an unreplaced placeholder; replace it with the account name before Helm renders the chart
{{- else if has . (list "" "." "..") -}}
is blank or reserved; choose another name
{{- else if gt (len .) 253 -}}
is too long; use at most 253 bytes
{{- else if regexMatch `^encrypted(File)?:` . -}}
must not be a secret reference; use the account name itself
{{- else if regexMatch `^[^:]{95,}:` . -}}
must not have its first ':' after 94 characters; choose a shorter name
{{- else if regexMatch `[\p{Cc}\p{Cf}\p{Co}\x{0345}\x{FFFD}]|[^\PZ ]` . -}}
contains a line break or another invisible character; remove it
{{- end -}}
{{- end }}

{{/* Validates the .labels of an account. .field is their path in the values. */}}
{{- define "fairlead-agent.checkAccountLabels" -}}
{{- if gt (len .labels) 32 -}}
{{- fail (printf "%s: too many labels (%d); use at most 32" .field (len .labels)) -}}
{{- end -}}
{{- range $name, $value := .labels -}}
{{- if or (gt (len $name) 63) (not (regexMatch `^[^=, \n]+$` $name)) -}}
{{- fail (printf "%s: invalid label name %q; use 1 to 63 characters, and no '=', ',' or spaces" $.field $name) -}}
{{- end -}}
{{- if gt (len (toString $value)) 255 -}}
{{- fail (printf "%s.%s: %q is too long; use at most 255 characters" $.field $name (toString $value)) -}}
{{- end -}}
{{- end -}}
{{- end }}
