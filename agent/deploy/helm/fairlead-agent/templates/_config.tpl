{{/* Validates the values, so that errors appear at install time instead of at pod startup. */}}
{{- define "fairlead-agent.check" -}}
{{- if not .Values.bridge.address -}}
{{- fail "bridge.address is required; set it to the HOST:PORT of the bridges (fairlead agent join prints a complete install command)" -}}
{{- end -}}
{{- if not (or .Values.bridge.caPin .Values.bridge.ca.secretName .Values.bridge.plaintext) -}}
{{- fail "bridge.caPin is required to verify the bridge; set it to the CA pin from fairlead status, or set bridge.ca.secretName" -}}
{{- end -}}
{{- if not (or (include "fairlead-agent.tokenSecret" .) .Values.clientCertificate.secretName .Values.serviceAccountToken.audience) -}}
{{- fail "token is required; set token.value (from fairlead token create), token.secretName, clientCertificate.secretName or serviceAccountToken.audience" -}}
{{- end -}}
{{- if and .Values.token.certificateSecret (not (include "fairlead-agent.tokenSecret" .)) -}}
{{- fail "token.certificateSecret requires an enrollment token (token.value or token.secretName)" -}}
{{- end -}}
{{- if and .Values.bridge.proxied (not .Values.bridge.caPin) -}}
{{- fail "bridge.proxied requires bridge.caPin to verify the bridge behind the proxy" -}}
{{- end -}}
{{- if and .Values.bridge.proxied .Values.serviceAccountToken.audience -}}
{{- fail "serviceAccountToken.audience cannot be used with bridge.proxied, because the proxy that terminates TLS could reuse the token; use token or clientCertificate" -}}
{{- end -}}
{{- if and .Values.token.value .Values.token.secretName -}}
{{- fail "token.value and token.secretName are mutually exclusive" -}}
{{- end -}}
{{- if dig "clouddriver" "auth" "token" "" (.Values.config | default dict) -}}
{{- fail "config.clouddriver.auth.token would expose the token in a ConfigMap; use token.value or token.secretName" -}}
{{- end -}}
{{- if has (dig "server" "host" "" (.Values.config | default dict)) (list "localhost" "127.0.0.1" "::1") -}}
{{- fail "config.server.host must not be set, because the kubelet sends health probes to the pod IP" -}}
{{- end -}}
{{- /* An omitted rbac.namespaces grants the whole cluster. An empty one can be the result of a failed template. */ -}}
{{- $hasEmptyNamespaces := and (hasKey .Values.rbac "namespaces") (not .Values.rbac.namespaces) -}}
{{- if and $hasEmptyNamespaces .Values.rbac.create (or (include "fairlead-agent.level" .) .Values.rbac.extraRules) -}}
{{- fail "rbac.namespaces is empty; list the namespaces, or remove the key to grant access to the whole cluster" -}}
{{- end -}}
{{- include "fairlead-agent.checkAccounts" . -}}
{{- $names := dict -}}
{{- range .Values.accounts -}}
{{- if hasKey $names .name -}}{{- fail (printf "accounts: duplicate account %q" .name) -}}{{- end -}}
{{- $_ := set $names .name true -}}
{{- if and $.Values.rbac.create $.Values.rbac.namespaces .serviceAccount -}}
{{- if eq (toString .onlyNamespacedResources) "false" -}}
{{- fail (printf "accounts: %q must not disable onlyNamespacedResources, because rbac.namespaces grants only namespaced Roles" .name) -}}
{{- end -}}
{{- range $namespace := .namespaces -}}
{{- if not (has $namespace $.Values.rbac.namespaces) -}}
{{- fail (printf "accounts: namespace %q is not in rbac.namespaces, so the agent would have no permissions in it" $namespace) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Not empty if Helm renders the chart for a cluster. In `helm template`, lookup returns nothing, not even a list. */}}
{{- define "fairlead-agent.hasCluster" -}}
{{- if lookup "v1" "ConfigMap" .Release.Namespace (include "fairlead-agent.fullname" .) -}}
true
{{- else if lookup "v1" "ConfigMap" .Release.Namespace "" -}}
true
{{- end -}}
{{- end }}

{{/* fairlead-agent.yml. It states cacheFields, because a pod of 0.7.0 reloads it during an upgrade. */}}
{{- define "fairlead-agent.config" -}}
{{- $tls := dict -}}
{{- with .Values.bridge.caPin }}{{- $_ := set $tls "pin" . }}{{- end -}}
{{- if .Values.bridge.ca.secretName }}{{- $_ := set $tls "cacertFile" (printf "/etc/fairlead/ca/%s" .Values.bridge.ca.key) }}{{- end -}}
{{- with .Values.bridge.serverName }}{{- $_ := set $tls "serverName" . }}{{- end -}}
{{- if .Values.bridge.proxied }}{{- $_ := set $tls "proxied" true }}{{- end -}}
{{- if .Values.clientCertificate.secretName }}
{{- $_ := set $tls "clientCertFile" "/etc/fairlead/client/tls.crt" }}
{{- $_ := set $tls "clientKeyFile" "/etc/fairlead/client/tls.key" }}
{{- end -}}
{{- $clouddriver := dict "grpc" .Values.bridge.address "insecure" .Values.bridge.plaintext -}}
{{- if $tls }}{{- $_ := set $clouddriver "tls" $tls }}{{- end -}}
{{- $auth := dict -}}
{{- if include "fairlead-agent.tokenSecret" . }}{{- $_ := set $auth "tokenFile" (printf "/etc/fairlead/token/%s" .Values.token.key) }}{{- end -}}
{{- if and .Values.bridge.plaintext (or (include "fairlead-agent.tokenSecret" .) .Values.serviceAccountToken.audience) }}{{- $_ := set $auth "plaintext" true }}{{- end -}}
{{- with .Values.token.certificateSecret }}{{- $_ := set $auth "certificateSecret" . }}{{- end -}}
{{- if .Values.serviceAccountToken.audience }}{{- $_ := set $auth "serviceAccountTokenFile" "/var/run/fairlead/identity/token" }}{{- end -}}
{{- if $auth }}{{- $_ := set $clouddriver "auth" $auth }}{{- end -}}
{{- $accounts := list -}}
{{- range .Values.accounts -}}
{{- $account := deepCopy . -}}
{{- $own := and $.Values.kubeconfigSecret (not (or .serviceAccount .kubeconfigFile)) -}}
{{- if or $own (hasKey $.Values.kubeconfigs .name) }}{{- $_ := set $account "kubeconfigFile" (printf "/kubeconfigfiles/%s" .name) }}{{- end -}}
{{- if and $.Values.rbac.create $.Values.rbac.namespaces .serviceAccount -}}
{{- $_ := set $account "namespaces" (default $.Values.rbac.namespaces .namespaces) -}}
{{- $_ := set $account "onlyNamespacedResources" true -}}
{{- end -}}
{{- $accounts = append $accounts $account -}}
{{- end -}}
{{- $kubernetes := dict "accounts" $accounts "cacheFields" "reduced" -}}
{{- $config := dict
  "clouddriver" $clouddriver
  "kubernetes" $kubernetes
  "server" (dict "port" 8082)
  "prometheus" (dict "enabled" true "port" 8008)
  "logging" (dict "format" "json") -}}
{{- toYaml (mergeOverwrite $config (deepCopy .Values.config)) -}}
{{- end }}

{{/* Settings that a running agent cannot reload, so changing them restarts the pods. Other changes must not cause a restart:
an account is removed from Clouddriver only if the running agent sees the removal. */}}
{{- define "fairlead-agent.fixed" -}}
{{- $config := include "fairlead-agent.config" . | fromYaml -}}
{{- toYaml (omit $config "kubernetes" "secrets") }}
{{- dig "kubernetes" "reconnectTimeoutMs" "" $config }}
{{- .Values.token.value }}
{{- end }}

{{/* The RBAC level for the agent's service account. None is needed unless an account uses the agent's own cluster. */}}
{{- define "fairlead-agent.level" -}}
{{- $usesOwnCluster := contains "serviceAccount: true" (include "fairlead-agent.config" .) -}}
{{- if and $usesOwnCluster (ne .Values.rbac.level "none") }}{{ .Values.rbac.level }}{{ end -}}
{{- end }}

{{/* Whether the agent needs its own cluster's API server: to serve that cluster, to read or write Secrets, or to log in to Vault.
Also true with no accounts, so that removing the last account does not restart the pod before the agent sees the removal. */}}
{{- define "fairlead-agent.usesServiceAccount" -}}
{{- $config := include "fairlead-agent.config" . -}}
{{- $others := or .Values.kubeconfigs .Values.kubeconfigSecret -}}
{{- or (and (contains "accounts: []" $config) (not $others)) (regexMatch `serviceAccount: true|certificateSecret: |encrypted(File)?:k8s!|(?i:authMethod: "?KUBERNETES)` $config) -}}
{{- end }}
