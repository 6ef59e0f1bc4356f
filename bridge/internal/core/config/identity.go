package config

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// listSetting is a setting whose value is a list of YAML mappings. Each such setting has its own decode method.
type listSetting interface {
	decode(r *decoder, n *yaml.Node, path string)
	describeType() string
}

// CertificateRules is the value of agents.certificates, which maps agent certificates to accounts.
type CertificateRules []identity.CertificateRule

func (*CertificateRules) describeType() string    { return "a list of certificate rules" }
func (*ServiceAccountRules) describeType() string { return "a list of service account token rules" }
func (*PeopleRules) describeType() string         { return "a list of OIDC token rules" }

func (list *CertificateRules) decode(r *decoder, n *yaml.Node, path string) {
	*list = decodeList(r, n, path, func(item *yaml.Node, fieldPath string) identity.CertificateRule {
		var rule identity.CertificateRule
		r.decodeMapping(item, fieldPath, fieldDecoders{
			"accounts": r.decoderFor("a list of patterns", &rule.Accounts),
			"subject":  r.decoderFor("a list of regular expressions", &rule.Subject),
			"issuer":   r.decoderFor("a list of regular expressions", &rule.Issuer),
			"dns":      r.decoderFor("a list of patterns", &rule.DNS),
			"uri":      r.decoderFor("a list of patterns", &rule.URI),
		})
		if err := rule.Compile(); err != nil {
			r.addProblem(item, fieldPath, "%v", err)
		}
		return rule
	})
}

// ServiceAccountRules is the value of agents.serviceAccounts, which maps Kubernetes service account tokens to accounts.
type ServiceAccountRules []identity.TokenRule

func (list *ServiceAccountRules) decode(r *decoder, n *yaml.Node, path string) {
	*list = decodeList(r, n, path, func(item *yaml.Node, fieldPath string) identity.TokenRule {
		var rule identity.TokenRule
		fields := issuerFieldDecoders(r, &rule)
		fields["subjects"] = r.decoderFor("a list of patterns", &rule.Values)
		fields["accounts"] = r.decoderFor("a list of patterns", &rule.Accounts)
		r.decodeMapping(item, fieldPath, fields)
		if err := rule.Check(); err != nil {
			r.addProblem(item, fieldPath, "%v", err)
		}
		return rule
	})
}

// PeopleRules is the setting admin.oidc, which maps OIDC tokens to user roles.
type PeopleRules []identity.TokenRule

func (list *PeopleRules) decode(r *decoder, n *yaml.Node, path string) {
	*list = decodeList(r, n, path, func(item *yaml.Node, fieldPath string) identity.TokenRule {
		rule := identity.TokenRule{Claim: "groups"}
		fields := issuerFieldDecoders(r, &rule)
		fields["claim"] = r.decoderFor("a claim name", &rule.Claim)
		fields["values"] = r.decoderFor("a list of patterns", &rule.Values)
		fields["rolesClaim"] = r.decoderFor("a claim name", &rule.RolesClaim)
		fields["role"] = r.decoderFor("a role", &rule.Role)
		fields["accounts"] = r.decoderFor("a list of patterns", &rule.Accounts)
		r.decodeMapping(item, fieldPath, fields)
		err := rule.Check()
		if rule.Role == "" {
			err = errors.Join(err, fmt.Errorf("role: required setting is missing; must be one of %s", identity.RoleNames))
		}
		if err != nil {
			r.addProblem(item, fieldPath, "%v", err)
		}
		return rule
	})
}

// issuerFieldDecoders returns the decoders for the fields that all token rules share.
func issuerFieldDecoders(r *decoder, rule *identity.TokenRule) fieldDecoders {
	stringField := func(into *string) fieldDecoder { return r.decoderFor("a string", into) }
	return fieldDecoders{
		"issuer": stringField(&rule.Issuer), "audience": stringField(&rule.Audience), "jwks": stringField(&rule.JWKS),
		"jwksFile": stringField(&rule.JWKSFile),
		"jwksURL":  stringField(&rule.JWKSURL), "caFile": stringField(&rule.CAFile),
		"tokenFile": stringField(&rule.TokenFile),
	}
}

// validateIdentity validates the authentication settings, the per-account cache limits and the audit retention.
func (c *Config) validateIdentity() (problems []error) {
	addProblem := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	t, p := &c.Agents.TLS, &c.Plugin.TLS
	if (t.CertFile == "") != (t.KeyFile == "") {
		addProblem("agents.tls.certFile and agents.tls.keyFile: must be set together; omit both to use a certificate from the built-in CA")
	}
	if t.CertFile == "" && t.KeyPasswordFile+t.CAFile != "" {
		addProblem("agents.tls.keyPasswordFile and agents.tls.caFile: require agents.tls.certFile")
	}
	if c.Agents.Plaintext && t.CertFile+t.ClientCAFile != "" && !c.Agents.Proxied {
		addProblem("agents.plaintext: true disables TLS and conflicts with agents.tls; remove one of them, or set agents.proxied if a proxy terminates TLS")
	}
	// A CA without rules is valid. Otherwise, a reload would reject the removal of the last rule.
	if t.ClientCAFile == "" && len(c.Agents.Certificates) > 0 {
		addProblem("agents.tls.clientCaFile and agents.certificates: must be set together; " +
			"clientCaFile lists the trusted CAs, and agents.certificates maps certificates to accounts")
	}
	if t.ClientCRLFile != "" && t.ClientCAFile == "" {
		addProblem(`agents.tls.clientCrlFile: requires agents.tls.clientCaFile; to revoke a certificate from the built-in CA, run "fairlead token revoke"`)
	}
	problems = append(problems, c.validatePlugin()...)
	problems = append(problems, c.Admin.validateSSO()...)
	for _, f := range []struct{ path, file string }{
		{"agents.tls.certFile", t.CertFile}, {"agents.tls.keyFile", t.KeyFile},
		{"agents.tls.keyPasswordFile", t.KeyPasswordFile},
		{"agents.tls.caFile", t.CAFile}, {"agents.tls.clientCaFile", t.ClientCAFile},
		{"agents.tls.clientCrlFile", t.ClientCRLFile},
		{"plugin.tls.certFile", p.CertFile}, {"plugin.tls.keyFile", p.KeyFile},
		{"plugin.tls.keyPasswordFile", p.KeyPasswordFile},
		{"plugin.tls.caFile", p.CAFile}, {"plugin.tls.clientCaFile", p.ClientCAFile},
		{"plugin.tls.clientCrlFile", p.ClientCRLFile},
	} {
		if f.file == "" {
			continue
		}
		if _, err := os.Stat(f.file); err != nil {
			addProblem("%s: %w", f.path, err)
		}
	}
	if n := c.Cache.MaximumApplications; n < 1 {
		addProblem("cache.maximumApplications: invalid value %d: must be greater than 0", n)
	}
	if n := c.Cache.MaximumLinks; n < 1 {
		addProblem("cache.maximumLinks: invalid value %d: must be greater than 0", n)
	}
	if c.Admin.AuditRetention <= 0 {
		addProblem("admin.auditRetention: invalid value %s: must be greater than 0", c.Admin.AuditRetention)
	}
	return problems
}

// validatePlugin validates the authentication settings of the plugin endpoint.
func (c *Config) validatePlugin() (problems []error) {
	addProblem := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	p := &c.Plugin.TLS
	if !c.Plugin.MutualTLS {
		if len(p.Names)+len(p.ClientNames) > 0 ||
			p.CertFile+p.KeyFile+p.KeyPasswordFile+p.CAFile+p.ClientCAFile+p.ClientCRLFile != "" {
			addProblem("plugin.tls: requires plugin.mutualTLS: true")
		}
		return problems
	}
	if c.Plugin.SecretFile != "" {
		addProblem("plugin.secretFile: conflicts with plugin.mutualTLS, which authenticates the plugin by certificate; remove one of the two settings")
	}
	if (p.CertFile == "") != (p.KeyFile == "") {
		addProblem("plugin.tls.certFile and plugin.tls.keyFile: must be set together; omit both to use a certificate from the built-in CA")
	}
	if p.CertFile == "" && p.KeyPasswordFile+p.CAFile != "" {
		addProblem("plugin.tls.keyPasswordFile and plugin.tls.caFile: require plugin.tls.certFile")
	}
	if (p.ClientCAFile == "") != (len(p.ClientNames) == 0) {
		addProblem("plugin.tls.clientCaFile and plugin.tls.clientNames: must be set together; " +
			"clientCaFile lists the trusted CAs, and clientNames selects the plugin's certificates")
	}
	if p.ClientCRLFile != "" && p.ClientCAFile == "" {
		addProblem(`plugin.tls.clientCrlFile: requires plugin.tls.clientCaFile; to revoke a certificate from the built-in CA, run "fairlead token revoke"`)
	}
	for _, name := range p.ClientNames {
		if strings.Trim(name, "*") == "" {
			addProblem("plugin.tls.clientNames: %q matches every certificate from the CA, so any certificate holder could run commands on every account; "+
				"specify the name in the plugin's certificate", name)
		}
	}
	return problems
}
