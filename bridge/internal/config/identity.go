package config

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/identity"
)

// rules is a list in the configuration whose members are sections; it reads itself.
type rules interface {
	read(r *reader, n *yaml.Node, path string)
	kind() string
}

// CertificateRules are agents.certificates.
type CertificateRules []identity.CertificateRule

func (*CertificateRules) kind() string    { return "a list of certificate rules" }
func (*ServiceAccountRules) kind() string { return "a list of service account token rules" }
func (*PeopleRules) kind() string         { return "a list of OIDC token rules" }

func (list *CertificateRules) read(r *reader, n *yaml.Node, path string) {
	*list = decodeList(r, n, path, func(item *yaml.Node, at string) identity.CertificateRule {
		var rule identity.CertificateRule
		r.members(item, at, fieldDecoders{
			"accounts": r.field("a list of patterns", &rule.Accounts),
			"subject":  r.field("a list of regular expressions", &rule.Subject),
			"issuer":   r.field("a list of regular expressions", &rule.Issuer),
			"dns":      r.field("a list of patterns", &rule.DNS),
			"uri":      r.field("a list of patterns", &rule.URI),
		})
		if err := rule.Compile(); err != nil {
			r.problem(item, "%s: %w", at, err)
		}
		return rule
	})
}

// ServiceAccountRules are agents.serviceAccounts.
type ServiceAccountRules []identity.TokenRule

func (list *ServiceAccountRules) read(r *reader, n *yaml.Node, path string) {
	*list = decodeList(r, n, path, func(item *yaml.Node, at string) identity.TokenRule {
		var rule identity.TokenRule
		known := issuerKeys(r, &rule)
		known["subjects"] = r.field("a list of patterns", &rule.Values)
		known["accounts"] = r.field("a list of patterns", &rule.Accounts)
		r.members(item, at, known)
		if err := rule.Check(); err != nil {
			r.problem(item, "%s: %w", at, err)
		}
		return rule
	})
}

// PeopleRules are admin.oidc.
type PeopleRules []identity.TokenRule

func (list *PeopleRules) read(r *reader, n *yaml.Node, path string) {
	*list = decodeList(r, n, path, func(item *yaml.Node, at string) identity.TokenRule {
		rule := identity.TokenRule{Claim: "groups"}
		known := issuerKeys(r, &rule)
		known["claim"] = r.field("a claim name", &rule.Claim)
		known["values"] = r.field("a list of patterns", &rule.Values)
		known["role"] = r.field("a role", &rule.Role)
		known["accounts"] = r.field("a list of patterns", &rule.Accounts)
		r.members(item, at, known)
		err := rule.Check()
		if rule.Role == "" {
			err = errors.Join(err, fmt.Errorf("role: required setting is missing; must be one of %s", identity.RoleNames))
		}
		if err != nil {
			r.problem(item, "%s: %w", at, err)
		}
		return rule
	})
}

// issuerKeys are what rules for tokens have in common.
func issuerKeys(r *reader, rule *identity.TokenRule) fieldDecoders {
	text := func(into *string) fieldDecoder { return r.field("a string", into) }
	return fieldDecoders{
		"issuer": text(&rule.Issuer), "audience": text(&rule.Audience), "jwks": text(&rule.JWKS),
		"jwksFile": text(&rule.JWKSFile),
		"jwksURL":  text(&rule.JWKSURL), "caFile": text(&rule.CAFile), "tokenFile": text(&rule.TokenFile),
	}
}

// parseRules reads rules from one text, YAML or JSON, as the environment holds them.
func parseRules(into rules, text string) error {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil || len(document.Content) == 0 {
		return errors.New("expected a list of rules in YAML or JSON")
	}
	r := &reader{file: "value"}
	into.read(r, document.Content[0], "rules")
	return errors.Join(r.problems...)
}

// checkIdentity says what makes no sense about who agents and people are.
func (c *Config) checkIdentity() (problems []error) {
	bad := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	t, p := &c.Agents.TLS, &c.Plugin.TLS
	if (t.CertFile == "") != (t.KeyFile == "") {
		bad("agents.tls.certFile and agents.tls.keyFile: must be set together; omit both to use a certificate from the built-in CA")
	}
	if t.CertFile == "" && t.KeyPasswordFile+t.CAFile != "" {
		bad("agents.tls.keyPasswordFile and agents.tls.caFile: require agents.tls.certFile")
	}
	if c.Agents.Plaintext && t.CertFile+t.ClientCAFile != "" && !c.Agents.Proxied {
		bad("agents.plaintext: true disables TLS and conflicts with agents.tls; remove one of them, or set agents.proxied if a proxy terminates TLS")
	}
	if (t.ClientCAFile == "") != (len(c.Agents.Certificates) == 0) {
		bad("agents.tls.clientCaFile and agents.certificates: must be set together; " +
			"clientCaFile lists the trusted CAs, and agents.certificates maps certificates to accounts")
	}
	if t.ClientCRLFile != "" && t.ClientCAFile == "" {
		bad(`agents.tls.clientCrlFile: requires agents.tls.clientCaFile; to revoke a certificate from the built-in CA, run "fairlead token revoke"`)
	}
	problems = append(problems, c.checkPlugin()...)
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
			bad("%s: %w", f.path, err)
		}
	}
	if n := c.Cache.MaximumApplications; n < 1 {
		bad("cache.maximumApplications: invalid value %d: must be greater than 0", n)
	}
	if n := c.Cache.MaximumLinks; n < 1 {
		bad("cache.maximumLinks: invalid value %d: must be greater than 0", n)
	}
	if c.Admin.AuditRetention <= 0 {
		bad("admin.auditRetention: invalid value %s: must be greater than 0", c.Admin.AuditRetention)
	}
	return problems
}

// checkPlugin says what makes no sense about how the plugin is known.
func (c *Config) checkPlugin() (problems []error) {
	bad := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	p := &c.Plugin.TLS
	if !c.Plugin.MutualTLS {
		if len(p.Names)+len(p.ClientNames) > 0 ||
			p.CertFile+p.KeyFile+p.KeyPasswordFile+p.CAFile+p.ClientCAFile+p.ClientCRLFile != "" {
			bad("plugin.tls: requires plugin.mutualTLS: true")
		}
		return problems
	}
	if c.Plugin.SecretFile != "" {
		bad("plugin.secretFile: conflicts with plugin.mutualTLS, which authenticates the plugin by certificate; remove one of the two settings")
	}
	if (p.CertFile == "") != (p.KeyFile == "") {
		bad("plugin.tls.certFile and plugin.tls.keyFile: must be set together; omit both to use a certificate from the built-in CA")
	}
	if p.CertFile == "" && p.KeyPasswordFile+p.CAFile != "" {
		bad("plugin.tls.keyPasswordFile and plugin.tls.caFile: require plugin.tls.certFile")
	}
	if (p.ClientCAFile == "") != (len(p.ClientNames) == 0) {
		bad("plugin.tls.clientCaFile and plugin.tls.clientNames: must be set together; " +
			"clientCaFile lists the trusted CAs, and clientNames selects the plugin's certificates")
	}
	if p.ClientCRLFile != "" && p.ClientCAFile == "" {
		bad(`plugin.tls.clientCrlFile: requires plugin.tls.clientCaFile; to revoke a certificate from the built-in CA, run "fairlead token revoke"`)
	}
	for _, name := range p.ClientNames {
		if strings.Trim(name, "*") == "" {
			bad("plugin.tls.clientNames: %q matches every certificate from the CA, so any certificate holder could run commands on every account; "+
				"specify the name in the plugin's certificate", name)
		}
	}
	return problems
}
