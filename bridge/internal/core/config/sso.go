package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/internal/textfile"
)

// SSO configures how the console and the CLI log users in with a provider from admin.oidc.
type SSO struct {
	// Issuer selects the provider if the rules for the client have several.
	Issuer string
	// ClientID and ClientSecretFile identify the console's client.
	ClientID, ClientSecretFile string
	// CLIClientID and CLIRedirectURL describe the CLI's public client.
	CLIClientID, CLIRedirectURL string
	// CLIPublicSecret is published with the CLI's other settings. Google requires it even with PKCE.
	CLIPublicSecret string
	Scopes          []string
}

// ssoRules returns the rules of admin.oidc whose audience is the client that users log in with.
func (a *Admin) ssoRules() []identity.TokenRule {
	return slices.DeleteFunc(slices.Clone(a.OIDC), func(r identity.TokenRule) bool {
		return r.Audience != cmp.Or(a.SSO.ClientID, a.SSO.CLIClientID) || a.SSO.Issuer != "" && r.Issuer != a.SSO.Issuer
	})
}

// UserRules returns the rules for users' tokens. The rules for the console's client also apply to the CLI's client,
// unless that client has rules of its own.
func (a *Admin) UserRules() []identity.TokenRule {
	rules := slices.Clone(a.OIDC)
	for _, rule := range a.ssoRules() {
		if a.SSO.CLIClientID != "" && !slices.ContainsFunc(a.OIDC, func(r identity.TokenRule) bool {
			return r.Issuer == rule.Issuer && r.Audience == a.SSO.CLIClientID
		}) {
			rule.Audience = a.SSO.CLIClientID
			rules = append(rules, rule)
		}
	}
	return rules
}

// NewSSOClient returns the console's client, or the CLI's if only that is configured. It returns nil if single sign-on
// is disabled.
func (a *Admin) NewSSOClient() (*sso.Client, error) {
	rules := a.ssoRules()
	if len(rules) == 0 {
		return nil, nil
	}
	return sso.New(sso.Options{Issuer: rules[0].Issuer, ClientID: rules[0].Audience, CAFile: rules[0].CAFile,
		ClientSecretFile: a.SSO.ClientSecretFile, Scopes: a.SSO.Scopes,
		RuleClaims: a.ruleClaims(rules[0].Issuer, rules[0].Audience)})
}

// CLILoginSettings returns what the bridge publishes for "fairlead login", or nil if the CLI has no client.
func (a *Admin) CLILoginSettings() *sso.Settings {
	rules := a.ssoRules()
	if len(rules) == 0 || a.SSO.CLIClientID == "" && a.SSO.ClientSecretFile != "" {
		return nil
	}
	issuer, clientID := rules[0].Issuer, cmp.Or(a.SSO.CLIClientID, a.SSO.ClientID)
	return &sso.Settings{Issuer: issuer, ClientID: clientID, Scopes: a.SSO.Scopes, RedirectURL: a.SSO.CLIRedirectURL,
		PublicSecret: a.SSO.CLIPublicSecret, RuleClaims: a.ruleClaims(issuer, clientID)}
}

// ruleClaims returns the claims that the rules for a client match.
func (a *Admin) ruleClaims(issuer, clientID string) (claims []string) {
	for _, r := range a.UserRules() {
		if r.Issuer == issuer && r.Audience == clientID && r.Claim != "" && !slices.Contains(claims, r.Claim) {
			claims = append(claims, r.Claim)
		}
	}
	return claims
}

// validatePublicSecret keeps the console's secret from being published by mistake.
func (s *SSO) validatePublicSecret() error {
	switch {
	case s.CLIPublicSecret == "":
		return nil
	case s.CLIClientID == "" || s.CLIClientID == s.ClientID:
		return errors.New("requires a separate admin.sso.cliClientID, because the bridge publishes this value")
	}
	// An unreadable file stops the bridge when it creates the console's client.
	if secret, err := textfile.ReadSecret(s.ClientSecretFile); err == nil &&
		strings.TrimSpace(secret) == strings.TrimSpace(s.CLIPublicSecret) {
		return errors.New("must not be the console's secret, because the bridge publishes this value; " +
			"use the secret of the desktop client")
	}
	return nil
}

// validateSSO validates admin.sso and admin.externalURL.
func (a *Admin) validateSSO() (problems []error) {
	addProblem := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	s := &a.SSO
	if u, err := url.Parse(a.ExternalURL); a.ExternalURL != "" && (err != nil || !sso.IsSecureURL(a.ExternalURL) ||
		strings.TrimSuffix(u.Path, "/") != "" || strings.ContainsAny(a.ExternalURL, "?#")) {
		addProblem("admin.externalURL: invalid value %q: must be an https:// URL without a path, such as https://fairlead.example.com", a.ExternalURL)
	}
	if s.ClientID == "" && s.ClientSecretFile != "" {
		addProblem("admin.sso.clientSecretFile: requires admin.sso.clientID; the CLI's client has no confidential secret")
	} else if _, err := os.Stat(s.ClientSecretFile); s.ClientSecretFile != "" && err != nil {
		// Omit the path, which may be the secret itself.
		addProblem("admin.sso.clientSecretFile: cannot read the file: %w", errors.Unwrap(err))
	}
	if err := s.validatePublicSecret(); err != nil {
		addProblem("admin.sso.cliPublicSecret: %w", err)
	}
	clientID := cmp.Or(s.ClientID, s.CLIClientID)
	if clientID == "" {
		if s.Issuer != "" || len(s.Scopes) > 0 {
			addProblem("admin.sso.clientID: required setting is missing; specify the client's ID at the identity provider")
		}
		return problems
	}
	if s.ClientID != "" && a.ExternalURL == "" {
		addProblem("admin.sso.clientID: requires admin.externalURL, the URL at which users open the console; to enable only \"fairlead login\", set admin.sso.cliClientID instead")
	}
	if s.ClientID == s.CLIClientID && s.ClientSecretFile != "" {
		addProblem("admin.sso.cliClientID: invalid value %q: that client has a secret, which the CLI cannot keep; register a separate public client", s.CLIClientID)
	}
	if !sso.IsLoopbackRedirectURL(s.CLIRedirectURL) {
		addProblem("admin.sso.cliRedirectURL: invalid value %q: must be a loopback URL, such as http://127.0.0.1/callback or http://localhost:8000", s.CLIRedirectURL)
	}
	for _, scope := range s.Scopes {
		if len(strings.Fields(scope)) != 1 {
			addProblem("admin.sso.scopes: invalid value %q: must be one scope; use a list such as [email, groups]", scope)
		}
	}
	switch rules := a.ssoRules(); {
	case len(rules) == 0 && s.Issuer != "":
		addProblem("admin.sso: no rule in admin.oidc has the issuer %q and the audience %q, so no user would get a role; add such a rule", s.Issuer, clientID)
	case len(rules) == 0:
		addProblem("admin.sso: no rule in admin.oidc has the audience %q, so no user would get a role; add a rule whose audience is the client ID", clientID)
	case slices.ContainsFunc(rules, func(r identity.TokenRule) bool { return r.Issuer != rules[0].Issuer }):
		addProblem("admin.sso.issuer: required setting is missing, because admin.oidc has several issuers for the audience %q; select one", clientID)
	case !sso.IsSecureURL(rules[0].Issuer):
		addProblem("admin.oidc: invalid issuer %q: single sign-on requires an https:// URL", rules[0].Issuer)
	}
	return problems
}

// RolloutURL returns the address of a rollout's page in the console, or "" without an external URL.
func (a *Admin) RolloutURL(id string) string {
	if a.ExternalURL == "" {
		return ""
	}
	return strings.TrimSuffix(a.ExternalURL, "/") + "/console/rollouts/" + url.PathEscape(id)
}
