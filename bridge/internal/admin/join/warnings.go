package join

import (
	"crypto/x509"
	"fmt"
	"net"
	"strings"

	"github.com/fairlead/fairlead/internal/release"
)

func (p *Plan) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

func (p *Plan) checkPermissions() {
	fix := "specify roles (--read and --write)"
	if p.isFiatDisabled {
		fix = "enable Fiat, and then " + fix
	}
	readOnly := p.RBACLevel == rbacView
	switch {
	case len(p.ReadRoles)+len(p.WriteRoles) == 0 && readOnly:
		p.warn("every Spinnaker user can view account %q; to restrict access, %s", p.Account, fix)
	case len(p.ReadRoles)+len(p.WriteRoles) == 0:
		p.warn("every Spinnaker user can deploy to account %q; to restrict access, %s", p.Account, fix)
	case p.isFiatDisabled:
		p.warn("Clouddriver does not use Fiat, so account %q rejects every deployment unless Gate's login provider "+
			"gives the user a role with write access; enable Fiat, or join again without roles (--read and --write)",
			p.Account)
	case len(p.ReadRoles) == 0:
		p.warn("no role can view account %q, because write access does not include read access; "+
			"specify roles with read access (--read)", p.Account)
	case len(p.WriteRoles) == 0 && !readOnly:
		p.warn("no role can deploy to account %q; specify roles with write access (--write)", p.Account)
	}
}

func (p *Plan) checkImage() {
	if p.Registry == release.PlaceholderRegistry {
		p.warn("no registry is configured, and the placeholder image %s and its chart are not published, so the "+
			`agent will not start. Push them with "make push REGISTRY=REGISTRY", then set agents.registry `+
			"(FAIRLEAD_AGENTS_REGISTRY) on the bridge or specify the registry (--registry)", p.Image())
	}
	if own := release.Current().Tag(); p.Release != own {
		p.warn("the agent will use version %s to match the bridge; this CLI is version %s", p.Release, own)
	}
	if p.ImagePullSecret != "" {
		p.warn("the agent needs the image pull Secret %q in namespace %q; create the Secret if it does not exist",
			p.ImagePullSecret, p.Namespace)
	}
}

// checkAddress warns if the agent is unlikely to connect. certificateNames are the hosts for which the bridge's
// certificate is valid. isDefault is true if the user did not specify the address.
func (p *Plan) checkAddress(certificateNames []string, isDefault bool) {
	host, _, _ := net.SplitHostPort(p.BridgeAddress) // Ignore the error, because the address was already validated.
	if isDefault && (strings.HasSuffix(host, ".svc") || strings.HasSuffix(host, ".svc.cluster.local")) {
		p.warn("the bridge address %s resolves only in Spinnaker's cluster. For another cluster, set "+
			"agents.advertise on the bridge to your load balancer or specify the address (--agent-address)",
			p.BridgeAddress)
	}
	// An agent verifies the bridge's host name in addition to the CA pin. Skip the check if a proxy terminates TLS,
	// because the agent then sees the proxy's certificate.
	if !p.BehindTLSProxy && len(certificateNames) > 0 && !coversHost(certificateNames, host) {
		p.warn("the agent will fail to connect because the bridge certificate is not valid for %s (only for %s); "+
			"add the host to agents.tls.names (FAIRLEAD_AGENTS_TLS_NAMES) or to your custom certificate",
			host, strings.Join(certificateNames, ", "))
	}
}

// coversHost reports whether a certificate with the given DNS names and IP addresses is valid for a host.
func coversHost(names []string, host string) bool {
	c := &x509.Certificate{DNSNames: names}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		}
	}
	return c.VerifyHostname(host) == nil
}

// ManifestWarnings returns what the user must do because a manifest, unlike a script, cannot inspect or delete
// resources. isSaved is true if the manifest is written to a file.
func (p *Plan) ManifestWarnings(isSaved bool) (warnings []string) {
	switch {
	case p.OmitsNamespace && p.Conflict != "":
		warnings = append(warnings, fmt.Sprintf("if this replaces a manifest that has the Namespace %q, move that "+
			"Namespace to its own file first; otherwise, a prune can delete it with every agent in it", p.Namespace))
	case !p.OmitsNamespace && p.Conflict == "" && isSaved:
		warnings = append(warnings, fmt.Sprintf(`"kubectl delete -f" on this file would delete namespace %q with `+
			"every agent in it; for a manifest that you keep, add --create-namespace=false", p.Namespace))
	}
	if p.Conflict != "" { // The earlier list is unknown, so this also applies if the new one is empty.
		warnings = append(warnings, "if you removed a namespace from rbac.namespaces, revoke the agent's access "+
			"to it: "+p.deleteOtherRolesCommand("CONTEXT", p.accountResourceNames()))
	}
	return warnings
}
