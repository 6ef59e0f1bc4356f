package secrets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/fairlead/fairlead/internal/textfile"
)

// AuthMethod is a Vault auth method.
type AuthMethod string

// These constants are the values of secrets.vault.authMethod.
const (
	MethodToken      AuthMethod = "TOKEN"
	MethodKubernetes AuthMethod = "KUBERNETES"
	MethodUserpass   AuthMethod = "USERPASS"
	MethodAppRole    AuthMethod = "APPROLE"
	// MethodNone sends no token, for a proxy that adds its own, such as Vault Proxy with use_auto_auth_token.
	MethodNone AuthMethod = ""
)

// AuthMethods returns the auth methods that log in.
func AuthMethods() []AuthMethod {
	return []AuthMethod{MethodKubernetes, MethodToken, MethodUserpass, MethodAppRole}
}

// serviceAccountTokenFile is the token that Kubernetes mounts into each pod and rotates.
const serviceAccountTokenFile = "/var/run/secrets/kubernetes.io/serviceaccount/token"

// LoginConfig configures how the agent logs in to Vault. Files are read at each login, so they can be rotated.
type LoginConfig struct {
	Method AuthMethod
	// Mount is the mount path of the auth method. If it is empty, the method's default path is used.
	Mount string
	// Role is the Vault role for the KUBERNETES method.
	Role string
	// TokenFile holds the Vault token for the TOKEN method. For the KUBERNETES method it holds the service account
	// token, and defaults to the pod's token.
	TokenFile string
	// Username is for the USERPASS method, and RoleID is for the APPROLE method.
	Username, RoleID string
	// Secret is the Vault token, password or secret ID. SecretFile is a file that holds the password or secret ID.
	Secret, SecretFile string
}

// validate returns an error if a required setting is missing.
func (l LoginConfig) validate() error {
	switch {
	case l.Method == MethodKubernetes && l.Role == "":
		return errors.New("secrets.vault.role is required for the KUBERNETES auth method; " +
			"set it to the Vault role that is bound to the agent's service account")
	case l.Method == MethodToken && l.Secret == "" && l.TokenFile == "":
		return errors.New("secrets.vault: the TOKEN auth method requires tokenFile or the environment variable VAULT_TOKEN")
	case l.Method == MethodUserpass && (l.Username == "" || l.Secret == "" && l.SecretFile == ""):
		return errors.New("secrets.vault: the USERPASS auth method requires username and either passwordFile or password")
	case l.Method == MethodAppRole && l.RoleID == "":
		return errors.New("secrets.vault: the APPROLE auth method requires roleId")
	}
	return nil
}

// authenticate logs in to Vault.
func (l LoginConfig) authenticate(ctx context.Context, client *api.Client) (*api.SecretAuth, error) {
	switch l.Method {
	case MethodKubernetes:
		jwt, err := readSecretFile(cmp.Or(l.TokenFile, serviceAccountTokenFile))
		if l.TokenFile == "" && errors.Is(err, os.ErrNotExist) {
			return nil, errors.New("the pod has no service account token; " +
				"add components/vault to the agent's kustomization, or set automountServiceAccountToken: true")
		}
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
		return l.logInWithAppRole(ctx, client)
	case MethodToken:
		return l.lookUpToken(ctx, client)
	default:
		return nil, fmt.Errorf("unknown authMethod %q", l.Method)
	}
}

// logInWithAppRole sends a secret ID only if one is configured, because a role with bind_secret_id=false needs none.
func (l LoginConfig) logInWithAppRole(ctx context.Context, client *api.Client) (*api.SecretAuth, error) {
	secretID, err := l.readSecret()
	if err != nil {
		return nil, err
	}
	body := map[string]any{"role_id": l.RoleID}
	if secretID != "" {
		body["secret_id"] = secretID
	}

	auth, err := postLogin(ctx, client, "auth/"+cmp.Or(l.Mount, "approle")+"/login", body)
	if secretID == "" && hasStatus(err, http.StatusBadRequest) {
		return nil, fmt.Errorf("%w; if the role requires a secret ID, set secrets.vault.secretIdFile", simplifyError(err))
	}
	return auth, err
}

// lookUpToken looks up the TTL of the configured token.
func (l LoginConfig) lookUpToken(ctx context.Context, client *api.Client) (*api.SecretAuth, error) {
	value, err := l.readToken()
	if err != nil {
		return nil, err
	}
	client.SetToken(value)
	found, err := lookUpSelf(ctx, client)
	if err != nil {
		return nil, err
	}
	ttl, renewable := parseTokenLookup(found.Data)
	return &api.SecretAuth{ClientToken: value, LeaseDuration: ttl, Renewable: renewable}, nil
}

// mountsPath lists the mounts that a token can use. It requires no policy, but rejects an invalid token.
const mountsPath = "sys/internal/ui/mounts"

// lookUpSelf returns the properties of the client's token, or an error if the token is invalid. The result is empty for
// a token that may not look itself up, because it lacks Vault's default policy.
func lookUpSelf(ctx context.Context, client *api.Client) (*api.Secret, error) {
	found, err := client.Auth().Token().LookupSelfWithContext(ctx)
	if isForbidden(err) {
		_, err = client.Logical().ReadWithContext(ctx, mountsPath)
	}
	return cmp.Or(found, &api.Secret{}), err
}

func (l LoginConfig) readToken() (string, error) {
	if l.TokenFile != "" {
		return readSecretFile(l.TokenFile)
	}
	return l.Secret, nil
}

func (l LoginConfig) readSecret() (string, error) {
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

// readSecretFile reads a file that contains a single secret, and trims surrounding whitespace.
func readSecretFile(file string) (string, error) {
	content, err := textfile.ReadSecret(file)
	if err != nil {
		return "", err
	}
	value := strings.TrimSpace(content)
	if value == "" {
		return "", fmt.Errorf("%s is empty", file)
	}
	return value, nil
}
