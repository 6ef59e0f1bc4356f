{{/* Pod settings shared by the agent and the uninstall Job. The defaults are here instead of in values.yaml, because
"helm upgrade --reuse-values" ignores new defaults in values.yaml. */}}
{{- define "fairlead-agent.podSecurity" -}}
{{- $defaults := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if not (include "fairlead-agent.openshift" .) -}}
{{- $defaults = merge $defaults (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) -}}
{{- end -}}
{{- include "fairlead-agent.override" (list $defaults .Values.podSecurityContext) -}}
{{- end }}

{{- define "fairlead-agent.containerSecurity" -}}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{- include "fairlead-agent.override" (list $defaults .Values.securityContext) -}}
{{- end }}

{{/* Renders the first map with the fields of the second. Unlike merge, it keeps false and 0. */}}
{{- define "fairlead-agent.override" -}}
{{- $result := first . -}}
{{- range $key, $value := last . }}{{- $_ := set $result $key $value }}{{- end -}}
{{- toYaml $result -}}
{{- end }}

{{/* Not empty if OpenShift assigns the user and group IDs. */}}
{{- define "fairlead-agent.openshift" -}}
{{- if kindIs "bool" .Values.openshift -}}
{{- if .Values.openshift }}true{{ end -}}
{{- else if .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
true
{{- end -}}
{{- end }}

{{- define "fairlead-agent.env" -}}
- name: POD_NAMESPACE
  valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.namespace}}
{{- with .Values.proxy.http }}
- {name: HTTP_PROXY, value: {{ . | quote }}}
{{- end }}
{{- with .Values.proxy.https }}
- {name: HTTPS_PROXY, value: {{ . | quote }}}
{{- end }}
{{- if or .Values.proxy.http .Values.proxy.https .Values.proxy.exclude }}
# Kubernetes substitutes the in-cluster API server address, which must bypass the proxy.
- {name: NO_PROXY, value: {{ printf "$(KUBERNETES_SERVICE_HOST),%s" .Values.proxy.exclude | trimSuffix "," | quote }}}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "fairlead-agent.mounts" -}}
- {name: config, mountPath: /opt/fairlead/config, readOnly: true}
- {name: tmp, mountPath: /tmp}
{{- if include "fairlead-agent.tokenSecret" . }}
- {name: token, mountPath: /etc/fairlead/token, readOnly: true}
{{- end }}
{{- if .Values.bridge.ca.secretName }}
- {name: ca, mountPath: /etc/fairlead/ca, readOnly: true}
{{- end }}
{{- if .Values.clientCertificate.secretName }}
- {name: client, mountPath: /etc/fairlead/client, readOnly: true}
{{- end }}
{{- if .Values.serviceAccountToken.audience }}
- {name: identity, mountPath: /var/run/fairlead/identity, readOnly: true}
{{- end }}
{{- if or .Values.kubeconfigSecret .Values.kubeconfigs }}
- {name: kubeconfigs, mountPath: /kubeconfigfiles, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "fairlead-agent.volumes" -}}
- name: config
  configMap: {name: {{ include "fairlead-agent.fullname" . }}}
- name: tmp
  emptyDir: {sizeLimit: 64Mi}
{{- with include "fairlead-agent.tokenSecret" . }}
- name: token
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- with .Values.bridge.ca.secretName }}
- name: ca
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- with .Values.clientCertificate.secretName }}
- name: client
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- if .Values.serviceAccountToken.audience }}
- name: identity
  projected:
    defaultMode: 0440
    sources:
      - serviceAccountToken:
          path: token
          audience: {{ .Values.serviceAccountToken.audience | quote }}
          expirationSeconds: {{ int64 .Values.serviceAccountToken.expirationSeconds }}
{{- end }}
{{- if or .Values.kubeconfigSecret .Values.kubeconfigs }}
- name: kubeconfigs
  projected:
    defaultMode: 0440
    sources:
      {{- with .Values.kubeconfigSecret }}
      - secret: {name: {{ . }}, optional: true}
      {{- end }}
      {{- range $account, $at := .Values.kubeconfigs }}
      - secret:
          name: {{ $at.secretName }}
          # A missing Secret affects only its own account.
          optional: true
          items: [{key: {{ default "kubeconfig" $at.key | quote }}, path: {{ $account | quote }}}]
      {{- end }}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
