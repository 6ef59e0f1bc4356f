package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// ssoConfig returns a configuration with a rule for the audience "web", further rules, and settings of admin.
func ssoConfig(rules string, settings ...string) string {
	return minimalConfig + "  oidc: [{issuer: 'https://a.invalid', audience: web, values: [sre], role: operator}" + rules +
		"]\n  " + strings.Join(settings, "\n  ")
}

const externalURL = "externalURL: https://fairlead.invalid/"

func TestSSO_ExplainsInvalidSettings(t *testing.T) {
	secret := ", clientSecretFile: " + os.DevNull + "}"
	otherIssuer := ", {issuer: 'http://b.invalid', audience: web, values: [sre], role: viewer}"
	for _, c := range []struct{ content, want string }{
		{ssoConfig("", "sso: {clientID: web}"), "requires admin.externalURL"},
		{ssoConfig("", "externalURL: fairlead.invalid"), `admin.externalURL: invalid value "fairlead.invalid"`},
		{ssoConfig("", "externalURL: http://fairlead.invalid"), "must be an https:// URL"},
		{ssoConfig("", "externalURL: https://fairlead.invalid/console/"), "without a path"},
		{ssoConfig("", "sso: {scopes: [email]}"), "admin.sso.clientID: required setting is missing"},
		{ssoConfig("", externalURL, "sso: {clientID: wbe}"), `no rule in admin.oidc has the audience "wbe"`},
		{ssoConfig("", "sso: {cliClientID: web, issuer: 'https://c.invalid'}"), `has the issuer "https://c.invalid"`},
		{ssoConfig(otherIssuer, "sso: {cliClientID: web}"), "admin.sso.issuer: required setting is missing"},
		{ssoConfig(otherIssuer, "sso: {cliClientID: web, issuer: 'http://b.invalid'}"), "requires an https:// URL"},
		{ssoConfig("", "sso: {cliClientID: web"+secret), "clientSecretFile: requires admin.sso.clientID"},
		{ssoConfig("", externalURL, "sso: {clientID: web, cliClientID: web"+secret), "separate public client"},
		{ssoConfig("", externalURL, "sso: {clientID: web, clientSecretFile: hunter2}"), "clientSecretFile: must be"},
		{ssoConfig("", "sso: {cliClientID: web, cliRedirectURL: 'http://a.invalid/'}"), "must be a loopback URL"},
		{ssoConfig("", "sso: {cliClientID: web, scopes: [email groups]}"), "must be one scope"},
	} {
		_, err := parseWithEnv(c.content, nil)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestSSO_SelectsTheClientAndRulesOfTheCLI(t *testing.T) {
	ownRule := ", {issuer: 'https://a.invalid', audience: cli, values: [sre], role: viewer}"
	for _, c := range []struct{ rules, settings, wantClient, wantRules string }{
		{"", "{}", "", "web=operator"},
		{"", "{clientID: web}", "web", "web=operator"},
		{"", "{cliClientID: web}", "web", "web=operator"},
		{"", "{clientID: web, clientSecretFile: " + os.DevNull + "}", "", "web=operator"},
		{"", "{clientID: web, cliClientID: cli}", "cli", "web=operator cli=operator"},
		{ownRule, "{clientID: web, cliClientID: cli}", "cli", "web=operator cli=viewer"},
	} {
		parsed, err := parseWithEnv(ssoConfig(c.rules, externalURL, "sso: "+c.settings), nil)
		must.NoError(t, err)
		client, rules := "", []string{}
		if settings := parsed.Admin.CLILoginSettings(); settings != nil {
			client = settings.ClientID
		}
		for _, rule := range parsed.Admin.UserRules() {
			rules = append(rules, rule.Audience+"="+string(rule.Role))
		}
		if client != c.wantClient || strings.Join(rules, " ") != c.wantRules {
			t.Errorf("%+v: got the client %q and the rules %v", c, client, rules)
		}
	}
}

func TestSSO_NeverPublishesTheSecretOfTheConsole(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	must.NoError(t, os.WriteFile(file, []byte("hunter2\n"), 0o600))
	for settings, want := range map[string]string{
		"clientID: web":                   "requires a separate admin.sso.cliClientID",
		"clientID: web, cliClientID: web": "requires a separate admin.sso.cliClientID",
		"clientID: web, cliClientID: cli, clientSecretFile: " + file: "must not be the console's secret",
	} {
		_, err := parseWithEnv(ssoConfig("", externalURL, "sso: {cliPublicSecret: hunter2, "+settings+"}"), nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
