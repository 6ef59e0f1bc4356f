package secrets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/hashicorp/vault/api"
)

// Method is a way to log in to Vault.
type Method string

// The methods, as secrets.vault.authMethod names them.
const (
	MethodToken      Method = "TOKEN"
	MethodKubernetes Method = "KUBERNETES"
	MethodUserpass   Method = "USERPASS"
	MethodAppRole    Method = "APPROLE"
)

// Methods lists them.
func Methods() []Method {
	return []Method{MethodKubernetes, MethodToken, MethodUserpass, MethodAppRole}
}

// serviceAccountToken is what Kubernetes mounts into each pod, and rotates.
const serviceAccountTokenFile = "/var/run/secrets/kubernetes.io/serviceaccount/token"

// Login is how the agent logs in to Vault. What is read from a file is read at each login, so that it may be rotated.
type Login struct {
	Method Method
	// Mount of the auth method; "": the method's usual one.
	Mount string
	// Role is of KUBERNETES.
	Role string
	// TokenFile is the service account's (KUBERNETES; "": the pod's own) or Vault's (TOKEN).
	TokenFile string
	// Username is of USERPASS, RoleID of APPROLE.
	Username, RoleID string
	// Secret is Vault's token, the password or the secret id; SecretFile a file with it.
	Secret, SecretFile string
}

// check says what is missing.
func (l Login) validate() error {
	switch {
	case l.Method == MethodKubernetes && l.Role == "":
		return errors.New("secrets.vault.role is required for the KUBERNETES auth method; " +
			"set it to the Vault role that is bound to the agent's service account")
	case l.Method == MethodToken && l.Secret == "" && l.TokenFile == "":
		return errors.New("secrets.vault: the TOKEN auth method requires tokenFile or the environment variable VAULT_TOKEN")
	case l.Method == MethodUserpass && (l.Username == "" || l.Secret == "" && l.SecretFile == ""):
		return errors.New("secrets.vault: the USERPASS auth method requires username and either passwordFile or password")
	case l.Method == MethodAppRole && (l.RoleID == "" || l.Secret == "" && l.SecretFile == ""):
		return errors.New("secrets.vault: the APPROLE auth method requires roleId and either secretIdFile or secretId")
	}
	return nil
}

// do logs in.
func (l Login) authenticate(ctx context.Context, client *api.Client) (*api.SecretAuth, error) {
	switch l.Method {
	case MethodKubernetes:
		jwt, err := readSecretFile(cmp.Or(l.TokenFile, serviceAccountTokenFile))
		if err != nil {
			return nil, err
		}
		return postLogin(ctx, client, "auth/"+cmp.Or(l.Mount, "kubernetes")+"/login", map[string]any{"role": l.Role,
			"jwt": jwt})
	case MethodUserpass:
		password, err := l.readSecret()
		if err != nil {
			return nil, err
		}
		return postLogin(ctx, client, "auth/"+cmp.Or(l.Mount, "userpass")+"/login/"+url.PathEscape(l.Username),
			map[string]any{"password": password})
	case MethodAppRole:
		id, err := l.readSecret()
		if err != nil {
			return nil, err
		}
		return postLogin(ctx, client, "auth/"+cmp.Or(l.Mount, "approle")+"/login", map[string]any{"role_id": l.RoleID,
			"secret_id": id})
	case MethodToken:
		return l.lookUpToken(ctx, client)
	default:
		return nil, fmt.Errorf("unknown authMethod %q", l.Method)
	}
}

// lookUp asks how long a given token lives.
func (l Login) lookUpToken(ctx context.Context, client *api.Client) (*api.SecretAuth, error) {
	value := l.Secret
	if l.TokenFile != "" {
		var err error
		if value, err = readSecretFile(l.TokenFile); err != nil {
			return nil, err
		}
	}
	client.SetToken(value)
	found, err := client.Auth().Token().LookupSelfWithContext(ctx)
	if err != nil {
		return nil, err
	}
	ttl, renewable := parseTokenLookup(found.Data)
	return &api.SecretAuth{ClientToken: value, LeaseDuration: ttl, Renewable: renewable}, nil
}

func (l Login) readSecret() (string, error) {
	if l.SecretFile != "" {
		return readSecretFile(l.SecretFile)
	}
	return l.Secret, nil
}

func postLogin(ctx context.Context, client *api.Client, path string, body map[string]any) (*api.SecretAuth, error) {
	response, err := client.Logical().WriteWithContext(ctx, path, body)
	if err != nil {
		return nil, err
	}
	if response == nil || response.Auth == nil {
		return nil, errors.New("the response contains no token")
	}
	return response.Auth, nil
}

// word reads a file that holds one secret and nothing else.
func readSecretFile(file string) (string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	value := strings.TrimSpace(string(content))
	if value == "" {
		return "", fmt.Errorf("%s is empty", file)
	}
	return value, nil
}
