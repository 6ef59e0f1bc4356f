package config

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/proto/certfile"
)

// Secrets configures how secret references are resolved.
type Secrets struct {
	// Refresh is how often a kubeconfig is read from its secret store.
	Refresh time.Duration
	// Vault is nil if Vault is not configured.
	Vault *secrets.VaultConfig
}

// defaultRefreshInterval is the default for secrets.refreshSeconds. A rotated secret takes effect within 30 seconds, at
// a cost of two requests per minute for each account.
const defaultRefreshInterval = 30 * time.Second

// secretsDocument is the YAML form of the secrets section.
type secretsDocument struct {
	RefreshSeconds *int64 `yaml:"refreshSeconds"`
	Vault          struct {
		Enabled *bool
		URL     string
		// AuthMethod is the Vault auth method, and Path is the path at which that method is mounted.
		AuthMethod          string `yaml:"authMethod"`
		Role, Path          string
		Username, Password  string
		PasswordFile        string `yaml:"passwordFile"`
		UserAuthPath        string `yaml:"userAuthPath"`
		RoleID              string `yaml:"roleId"`
		SecretID            string `yaml:"secretId"`
		SecretIDFile        string `yaml:"secretIdFile"`
		Token               string
		TokenFile           string `yaml:"tokenFile"`
		ServiceAccountToken string `yaml:"serviceAccountTokenFile"`
		Namespace           string
		NoProxy             bool `yaml:"noProxy"`
		TLS                 struct {
			CACertFile         string `yaml:"cacertFile"`
			ServerName         string `yaml:"serverName"`
			ClientCertFile     string `yaml:"clientCertFile"`
			ClientKeyFile      string `yaml:"clientKeyFile"`
			InsecureSkipVerify bool   `yaml:"insecureSkipVerify"`
		} `yaml:"tls"`
	}
}

func (b *builder) buildSecrets(d *secretsDocument) {
	out := &b.config.Secrets
	out.Refresh = defaultRefreshInterval
	if s := d.RefreshSeconds; s != nil {
		if out.Refresh = time.Duration(*s) * time.Second; *s < 1 || *s > 86400 {
			b.addErrorf("secrets.refreshSeconds: invalid value %d: must be between 1 and 86400", *s)
		}
	}
	v := &d.Vault
	if v.Enabled != nil && !*v.Enabled || v.Enabled == nil && v.URL == "" {
		return
	}
	v.URL = cmp.Or(strings.TrimSpace(v.URL), b.getenv("VAULT_ADDR"))
	method := secrets.AuthMethod(strings.ToUpper(strings.TrimSpace(v.AuthMethod)))
	if strings.TrimSpace(v.URL) == "" && slices.Contains(secrets.AuthMethods(), method) {
		b.addWarning("secrets.vault.url", "not set, so secrets cannot be read from Vault; set it to https://HOST:PORT")
		return
	}
	vault := secrets.VaultConfig{
		URL:       strings.TrimSpace(v.URL),
		Namespace: v.Namespace,
		NoProxy:   v.NoProxy,
		TLS: secrets.VaultTLS{
			CAFile:             certfile.Path(v.TLS.CACertFile),
			ServerName:         v.TLS.ServerName,
			CertFile:           certfile.Path(v.TLS.ClientCertFile),
			KeyFile:            certfile.Path(v.TLS.ClientKeyFile),
			InsecureSkipVerify: v.TLS.InsecureSkipVerify,
		},
		Login: secrets.LoginConfig{Method: method, Mount: strings.Trim(v.Path, "/"), Role: v.Role},
	}
	b.applyVaultEnvironment(&vault)
	login := &vault.Login
	switch method {
	case secrets.MethodNone:
		if cmp.Or(v.Role, v.Token, v.TokenFile, v.ServiceAccountToken, v.Username, v.Password, v.PasswordFile, v.RoleID,
			v.SecretID, v.SecretIDFile) != "" {
			b.addErrorf("secrets.vault.authMethod is required with a role or credentials; set it to one of %v",
				secrets.AuthMethods())
			return
		}
	case secrets.MethodKubernetes:
		login.TokenFile = certfile.Path(v.ServiceAccountToken)
	case secrets.MethodToken:
		login.TokenFile, login.Secret = certfile.Path(v.TokenFile), v.Token
		if t := strings.TrimSpace(b.getenv("VAULT_TOKEN")); t != "" && login.TokenFile == "" {
			login.Secret = t
		}
	case secrets.MethodUserpass:
		login.Username, login.Secret, login.SecretFile = v.Username, v.Password, certfile.Path(v.PasswordFile)
		if v.UserAuthPath != "" {
			login.Mount = strings.Trim(v.UserAuthPath, "/")
		}
	case secrets.MethodAppRole:
		login.RoleID, login.Secret, login.SecretFile = v.RoleID, v.SecretID, certfile.Path(v.SecretIDFile)
	default:
		b.addErrorf("secrets.vault.authMethod: invalid value %q: must be one of %v", v.AuthMethod, secrets.AuthMethods())
		return
	}
	// secrets.New validates the settings without using the network.
	if _, err := secrets.New(secrets.Options{Vault: &vault}); err != nil {
		b.errs = append(b.errs, err)
		return
	}
	if vault.TLS.InsecureSkipVerify {
		b.addWarning("secrets.vault.tls.insecureSkipVerify",
			"TLS verification is disabled, so any server at the Vault address can obtain the agent's Vault credentials and supply any kubeconfig")
	}
	if strings.HasPrefix(strings.ToLower(vault.URL), "http://") {
		b.addWarning("secrets.vault.url", "the URL uses HTTP, so secrets are sent in plaintext")
	}
	out.Vault = &vault
}

// applyVaultEnvironment fills the settings that the files omit from the variables of the Vault CLI.
func (b *builder) applyVaultEnvironment(vault *secrets.VaultConfig) {
	get := func(name string) string { return strings.TrimSpace(b.getenv(name)) }
	tls := &vault.TLS
	vault.Namespace = cmp.Or(vault.Namespace, get("VAULT_NAMESPACE"))
	tls.ServerName = cmp.Or(tls.ServerName, get("VAULT_TLS_SERVER_NAME"))
	if tls.CertFile == "" && tls.KeyFile == "" {
		tls.CertFile, tls.KeyFile = get("VAULT_CLIENT_CERT"), get("VAULT_CLIENT_KEY")
	}
	if tls.CAFile == "" {
		tls.CAFile, tls.CAPEM, tls.CADir = get("VAULT_CACERT"), get("VAULT_CACERT_BYTES"), get("VAULT_CAPATH")
	}
	// A variable that was meant for another tool must not turn off the verification in an existing installation.
	if skip, _ := strconv.ParseBool(get("VAULT_SKIP_VERIFY")); skip && !tls.InsecureSkipVerify {
		b.addWarning("secrets.vault.tls.insecureSkipVerify",
			"VAULT_SKIP_VERIFY is ignored; set VAULT_CACERT to Vault's CA, or set this key to skip verification")
	}
}

// setKubeconfigSource sets the account's kubeconfig to either a file or a secret reference.
func (a *Account) setKubeconfigSource(file, contents string) error {
	switch {
	case secrets.IsReference(file) && contents != "":
		return fmt.Errorf("kubeconfigFile and kubeconfigContents are mutually exclusive")
	case secrets.IsReference(file):
		ref, err := secrets.Parse(file)
		a.KubeconfigSecret = &ref
		return withFieldPrefix("kubeconfigFile", err)
	case secrets.IsReference(contents):
		ref, err := secrets.Parse(contents)
		a.KubeconfigSecret = &ref
		a.KubeconfigFile = certfile.Path(file)
		return withFieldPrefix("kubeconfigContents", err)
	case contents != "":
		return fmt.Errorf("kubeconfigContents: inline credentials are not allowed in the agent configuration; " +
			"store the kubeconfig in a file or a secret store and reference it in kubeconfigFile")
	}
	a.KubeconfigFile = certfile.Path(file)
	return nil
}

func withFieldPrefix(field string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", field, err)
}

// validateCredentials validates the source of the account's credentials.
func (a *Account) validateCredentials() error {
	switch {
	case a.ServiceAccount && a.KubeconfigFile != "":
		return fmt.Errorf("serviceAccount and kubeconfigFile %q are mutually exclusive", a.KubeconfigFile)
	case a.ServiceAccount && a.KubeconfigSecret != nil:
		return fmt.Errorf("serviceAccount and kubeconfig %s are mutually exclusive", a.KubeconfigSecret)
	case a.KubeconfigSecret != nil && a.KubeconfigFile != "":
		return fmt.Errorf("kubeconfigFile %q and kubeconfigContents %s are mutually exclusive", a.KubeconfigFile,
			a.KubeconfigSecret)
	case a.ServiceAccount && a.Context != "":
		return fmt.Errorf("context: %q cannot be used with serviceAccount: true; remove the context", a.Context)
	case a.ServiceAccount, a.KubeconfigSecret != nil, a.Kubeconfig != nil:
		return nil
	case a.KubeconfigFile == "":
		return fmt.Errorf("kubeconfigFile is required; specify a kubeconfig file, or set serviceAccount: true to use the pod's service account")
	}
	info, err := os.Stat(a.KubeconfigFile)
	switch {
	case err != nil:
		return fmt.Errorf("kubeconfigFile: %w; mount the kubeconfig at this path or correct the path", err)
	case info.IsDir():
		return fmt.Errorf("kubeconfigFile: %s is a directory; specify the kubeconfig file", a.KubeconfigFile)
	}
	return nil
}
