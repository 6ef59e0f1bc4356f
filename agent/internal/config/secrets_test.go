package config

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/agent/internal/secrets"
)

func TestLoad_AcceptsKubeconfigReferences(t *testing.T) {
	for key, value := range map[string]string{
		"kubeconfigFile":     "encryptedFile:vault!k:config!e:secret!n:kubernetes",
		"kubeConfigFile":     "encryptedFile:vault!e:secret!p:kubernetes!k:config",
		"kubeconfigContents": "encryptedFile:vault!e:secret!p:kubernetes!k:config",
	} {
		c := newFixture(t).mustLoad(
			"secrets: {vault: {enabled: true, url: 'https://vault:8200', authMethod: KUBERNETES, role: r}}\nkubernetes: {accounts: [{name: a, context: other, " + key + ": '" + value + "'}]}")
		if len(c.Accounts) != 1 || c.Accounts[0].KubeconfigFile != "" ||
			c.Accounts[0].KubeconfigSecret.String() != "encryptedFile:vault!e:secret!p:kubernetes!k:config" {
			t.Errorf("%s: %+v %v", key, c.Accounts, c.Refused)
		}
	}
}

func TestLoad_ReadsVaultSettings(t *testing.T) {
	for _, c := range []struct {
		text string
		want *secrets.VaultConfig
	}{
		{"", nil},
		{"{enabled: false, url: 'nonsense', authMethod: x}", nil},
		{"{enabled: true, authMethod: KUBERNETES, url: 'https://v:8200', role: spinnaker, path: kubernetes}",
			&secrets.VaultConfig{URL: "https://v:8200", Login: secrets.LoginConfig{Method: secrets.MethodKubernetes,
				Role: "spinnaker", Mount: "kubernetes"}}},
		{"{enabled: true, authMethod: TOKEN, url: 'https://v:8200', namespace: admin/x}",
			&secrets.VaultConfig{URL: "https://v:8200", Namespace: "admin/x",
				Login: secrets.LoginConfig{Method: secrets.MethodToken, Secret: "of the environment"}}},
		{"{url: 'https://v:8200', authMethod: userpass, username: u, password: p, userAuthPath: users/}",
			&secrets.VaultConfig{URL: "https://v:8200", Login: secrets.LoginConfig{Method: secrets.MethodUserpass, Username: "u",
				Secret: "p", Mount: "users"}}},
		{"{url: 'https://v:8200', authMethod: AppRole, roleId: r, secretIdFile: file:///s, tls: {serverName: vault}}",
			&secrets.VaultConfig{URL: "https://v:8200", TLS: secrets.VaultTLS{ServerName: "vault"},
				Login: secrets.LoginConfig{Method: secrets.MethodAppRole, RoleID: "r", SecretFile: "/s"}}},
		{"{url: 'https://v:8200', authMethod: APPROLE, roleId: r}", &secrets.VaultConfig{URL: "https://v:8200",
			Login: secrets.LoginConfig{Method: secrets.MethodAppRole, RoleID: "r"}}},
		{"{url: 'https://proxy:8100'}", &secrets.VaultConfig{URL: "https://proxy:8100"}},
	} {
		e := newFixture(t)
		e.variables["VAULT_TOKEN"] = " of the environment\n"
		text := "secrets: {refreshSeconds: 7}"
		if c.text != "" {
			text = "secrets: {refreshSeconds: 7, vault: " + c.text + "}"
		}
		got := e.mustLoad(text).Secrets
		if diff := cmp.Diff(Secrets{Refresh: 7 * time.Second, Vault: c.want}, got); diff != "" {
			t.Errorf("%s\n%s", c.text, diff)
		}
	}
}

func TestLoad_ReportsMissingVaultSettings(t *testing.T) {
	for text, want := range map[string]string{
		"{enabled: true}":                                                                         "secrets.vault.url: invalid value",
		"{url: 'https://v', authMethod: x}":                                                       "secrets.vault.authMethod: invalid value \"x\": must be one of [KUBERNETES TOKEN USERPASS APPROLE]",
		"{url: 'https://v', role: r}":                                                             "secrets.vault.authMethod is required",
		"{url: 'https://v', token: t}":                                                            "secrets.vault.authMethod is required",
		"{url: 'https://v', authMethod: KUBERNETES}":                                              "secrets.vault.role is required",
		"{url: 'https://v', authMethod: TOKEN}":                                                   "VAULT_TOKEN",
		"{url: 'https://v', authMethod: USERPASS, username: u}":                                   "passwordFile or password",
		"{url: 'https://v', authMethod: APPROLE, secretId: s}":                                    "requires roleId",
		"{url: 'v:8200', authMethod: KUBERNETES, role: r}":                                        "secrets.vault.url: invalid value \"v:8200\": must have the form https://HOST:PORT",
		"{url: 'https://v', authMethod: KUBERNETES, role: r, tls: {cacertFile: /nonexistent/ca}}": "/nonexistent/ca",
	} {
		_, err := newFixture(t).load("secrets: {vault: " + text + "}")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	if _, err := newFixture(t).load("secrets: {refreshSeconds: 0}"); err == nil ||
		!strings.Contains(err.Error(), "secrets.refreshSeconds: invalid value 0: must be between 1 and 86400") {
		t.Error(err)
	}
}

func TestLoad_WarnsAboutInsecureVault(t *testing.T) {
	c := newFixture(t).mustLoad(
		"secrets: {vault: {url: 'http://v', authMethod: KUBERNETES, role: r, tls: {insecureSkipVerify: true}}}")
	var keys []string
	for _, n := range c.Notes {
		if n.Warning {
			keys = append(keys, n.Key)
		}
	}
	if diff := cmp.Diff([]string{"secrets.vault.tls.insecureSkipVerify", "secrets.vault.url"}, keys); diff != "" {
		t.Error(diff)
	}
}

func TestLoad_RejectsVaultReferenceWithoutVault(t *testing.T) {
	e := newFixture(t)
	e.writeFile("agent.yml", `
clouddriver: {grpc: "bridge:9091", tls: {pin: "sha256:`+strings.Repeat("a", 64)+`"}}
kubernetes: {accounts: [{name: a, kubeconfigFile: 'encryptedFile:vault!e:secret!p:x!k:k'}, {name: b, kubeconfigFile: 'encryptedFile:k8s!n:s!k:k'}]}
`)
	c, err := Load(Options{File: filepath.Join(e.root, "agent.yml"), Getenv: e.getenv})
	if err != nil || len(c.Accounts) != 1 || c.Accounts[0].Name != "b" || len(c.Refused) != 1 ||
		!strings.Contains(c.Refused[0].Err.Error(), "set secrets.vault.enabled, url and authMethod") {
		t.Errorf("%+v, %v", c, err)
	}
}

// Users sometimes paste a secret where its file path belongs. Errors normally quote the path, and appear in the log and
// on unauthenticated status pages.
func TestLoad_DoesNotQuoteMisplacedSecret(t *testing.T) {
	const kubeconfig = `"apiVersion: v1\nusers: [{user: {token: of-the-cluster}}]\n"`
	for text, secret := range map[string]string{
		"clouddriver: {auth: {tokenFile: flt_0123456789}}":                                                         "0123456789",
		"clouddriver: {auth: {tokenFile: /flt_0123456789}}":                                                        "0123456789",
		"clouddriver: {tls: {clientCertFile: /c, clientKeyFile: \"-----BEGIN PRIVATE KEY-----\\nMIIE\\n\"}}":       "MIIE",
		"secrets: {vault: {url: 'https://v', authMethod: TOKEN, tokenFile: hvs.CAESIJ}}":                           "CAESIJ",
		"secrets: {vault: {url: 'https://v', authMethod: USERPASS, username: u, passwordFile: 'correct horse/x'}}": "horse",
		"kubernetes: {accounts: [{name: a, kubeconfigFile: " + kubeconfig +
			"}]}": "of-the-cluster",
		"kubernetes: {accounts: [{name: a, serviceAccount: true, kubeconfigFile: " + kubeconfig +
			"}]}": "of-the-cluster",
	} {
		e := newFixture(t)
		c, err := e.load(text)
		message := fmt.Sprint(err)
		if err == nil {
			message = fmt.Sprint(c.Refused)
		}
		if !strings.Contains(message, "File: must be a file path") || strings.Contains(message, secret) {
			t.Errorf("%s\n%s", text, message)
		}
	}
}

func TestLoad_AcceptsRelativePath(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("prod.yml", []byte("apiVersion: v1"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := newFixture(t).load("kubernetes: {accounts: [{name: a, kubeconfigFile: prod.yml}]}")
	if err != nil || len(c.Refused) > 0 || len(c.Accounts) != 1 {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestLoad_ReadsVaultEnvironment(t *testing.T) {
	e := newFixture(t)
	maps.Copy(e.variables, map[string]string{"VAULT_ADDR": "https://env:8200", "VAULT_NAMESPACE": "env",
		"VAULT_TLS_SERVER_NAME": "env", "VAULT_TOKEN": "t", "VAULT_SKIP_VERIFY": "true"})
	const minimal = "secrets: {vault: {enabled: true, authMethod: TOKEN}}"
	for want, text := range map[string]string{"env": minimal,
		"file": "secrets: {vault: {authMethod: TOKEN, url: 'https://file:8200', namespace: file, tls: {serverName: file}}}",
	} {
		c := e.mustLoad(text)
		if v := c.Secrets.Vault; v == nil || v.URL != "https://"+want+":8200" || v.Namespace != want ||
			v.TLS != (secrets.VaultTLS{ServerName: want}) || !strings.Contains(fmt.Sprint(c.Notes), "SKIP_VERIFY") {
			t.Errorf("%s: got %+v with notes %v", text, v, c.Notes)
		}
	}
	if e.mustLoad("secrets: {refreshSeconds: 7}").Secrets.Vault != nil {
		t.Error("the variables enabled Vault")
	}
	for _, name := range []string{"CACERT", "CACERT_BYTES", "CAPATH", "CLIENT_CERT", "CLIENT_KEY"} {
		e.variables["VAULT_"+name] = "/nonexistent"
		if _, err := e.load(minimal); err == nil || !strings.Contains(err.Error(), "secrets.vault: TLS") {
			t.Errorf("invalid VAULT_%s: got %v", name, err)
		}
		delete(e.variables, "VAULT_"+name)
	}
}

func TestLoad_DoesNotQuoteAValueThatRunsIntoItsKey(t *testing.T) {
	_, err := newFixture(t).load("clouddriver: {auth: {token:flt_0123456789}}")
	if message := fmt.Sprint(err); !strings.Contains(message, "auth.token:") || strings.Contains(message, "0123") {
		t.Errorf("got %s, want the key without the token", message)
	}
}
