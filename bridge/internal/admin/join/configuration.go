package join

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file renders the agent configuration, and quotes values with %q. For valid UTF-8, a quoted Go string is also a
// single-line, double-quoted YAML string. A value therefore cannot change its YAML type or end a shell here-document.

// renderAgentConfig returns the content of fairlead-agent.yml. It states cacheFields, because the image is of the
// bridge's release, which can be 0.7.0.
func (p *Plan) renderAgentConfig(n resourceNames) string {
	var proxied, keySecret string
	if p.bindsToken() {
		keySecret = ", certificateSecret: " + n.keySecretName()
	}
	if p.BehindTLSProxy {
		proxied = ", proxied: true"
	}
	return fmt.Sprintf(`clouddriver:
  grpc: %q
  tls: {pin: %q%s}
  auth: {tokenFile: /etc/fairlead/token/token%s}
kubernetes:
  cacheFields: reduced
  accounts:
    - name: %q
      serviceAccount: true
%sprometheus: {enabled: true}
`, p.BridgeAddress, p.CAPin, proxied, keySecret, p.Account, p.renderAccountSettings("      "))
}

// renderAccountSettings returns the account's settings as indented lines of YAML.
func (p *Plan) renderAccountSettings(indent string) string {
	var text strings.Builder
	if namespaces := p.namespaces(); len(namespaces) > 0 {
		fmt.Fprintf(&text, "%snamespaces: %s\n", indent, formatList(namespaces))
	}
	if len(p.Values.RBAC.Namespaces) > 0 {
		text.WriteString(indent + "onlyNamespacedResources: true\n")
	}
	text.WriteString(p.renderOtherInheritedSettings(indent))
	if len(p.Labels) > 0 {
		text.WriteString(indent + "labels:\n")
		for _, key := range slices.Sorted(maps.Keys(p.Labels)) {
			fmt.Fprintf(&text, "%s  %q: %q\n", indent, key, p.Labels[key])
		}
	}
	roles := p.permissions()
	if len(roles) > 0 {
		text.WriteString(indent + "permissions:\n")
	}
	for _, authorization := range slices.Sorted(maps.Keys(roles)) {
		fmt.Fprintf(&text, "%s  %s: %s\n", indent, authorization, formatList(roles[authorization]))
	}
	return text.String()
}

func formatList(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = strconv.Quote(strings.TrimSpace(name))
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
