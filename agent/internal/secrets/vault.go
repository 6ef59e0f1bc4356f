package secrets

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/fairlead/fairlead/internal/wake"
)

// Vault says where Vault is and how the agent proves itself there.
type Vault struct {
	URL string
	// Namespace is Vault Enterprise's and HCP's; "" elsewhere.
	Namespace string
	TLS       VaultTLS
	// NoProxy ignores HTTPS_PROXY.
	NoProxy bool
	// Login gets a token.
	Login Login
}

// VaultTLS says how Vault is recognised.
type VaultTLS struct {
	CAFile, ServerName string
	CertFile, KeyFile  string
	InsecureSkipVerify bool
}

// vaultClient reads kv secrets. Its token is fetched when it is needed first, and kept.
type vaultClient struct {
	vault Vault
	login Login
	// logging is held (one token) while a token is fetched or renewed.
	loginSlot chan struct{}
	// renewed tells keep that there is another token.
	tokenChanged chan struct{}

	mu sync.Mutex
	// api is made anew when the files of its TLS have changed, whose digest is in files.
	api       *api.Client
	tlsDigest [sha256.Size]byte
	token     vaultToken
	// versions of the kv engines, by mount.
	kvVersions map[string]int
}

// token is a token of Vault's.
type vaultToken struct {
	value string
	// renew is when to renew it, or to fetch another one; zero: it lives for ever. expires is when it ends.
	renewAt, expiresAt time.Time
	renewable          bool
	// since is when it was fetched.
	issuedAt time.Time
}

// retryLogin is the pause of keep after a failure.
const loginRetryDelay = 10 * time.Second

// oldRights is after how long a token that may not read something is replaced although it is good: what its role may do
// since shows only in a new one.
const policyRefreshInterval = 10 * time.Minute

func newVaultClient(v Vault) (*vaultClient, error) {
	address, err := url.Parse(v.URL)
	if err != nil || address.Host == "" || address.Scheme != "https" && address.Scheme != "http" {
		return nil, fmt.Errorf("secrets.vault.url: invalid value %q: must have the form https://HOST:PORT", v.URL)
	}
	if err := v.Login.validate(); err != nil {
		return nil, err
	}
	tlsDigest := v.TLS.digest()
	client, err := v.newAPIClient()
	if err != nil {
		return nil, err
	}
	return &vaultClient{
		vault:        v,
		api:          client,
		tlsDigest:    tlsDigest,
		login:        v.Login,
		loginSlot:    make(chan struct{}, 1),
		tokenChanged: make(chan struct{}, 1),
		kvVersions:   map[string]int{},
	}, nil
}

// digest is that of all files' content, as far as they can be read: the private key itself is not kept.
func (t VaultTLS) digest() (sum [sha256.Size]byte) {
	all := sha256.New()
	for _, file := range []string{t.CAFile, t.CertFile, t.KeyFile} {
		if file != "" {
			content, _ := os.ReadFile(file)
			_, _ = all.Write(content)
		}
	}
	all.Sum(sum[:0])
	return sum
}

// connect makes a client without a token. It does not talk to Vault.
func (v Vault) newAPIClient() (*api.Client, error) {
	transport := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		ForceAttemptHTTP2:   true,
		IdleConnTimeout:     90 * time.Second,
		MaxIdleConnsPerHost: 4,
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout: 10 * time.Second,
		DialContext:         (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
	}
	if v.NoProxy {
		transport.Proxy = nil
	}
	// Vault's client follows one redirect by itself, and none away from TLS. Ours would take the token anywhere.
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	config := &api.Config{Address: v.URL, HttpClient: &http.Client{Transport: transport, CheckRedirect: noRedirects},
		Timeout: requestTimeout, MaxRetries: 1, Backoff: api.DefaultConfig().Backoff}
	if err := config.ConfigureTLS(&api.TLSConfig{
		CACert:        v.TLS.CAFile,
		TLSServerName: v.TLS.ServerName,
		ClientCert:    v.TLS.CertFile,
		ClientKey:     v.TLS.KeyFile,
		Insecure:      v.TLS.InsecureSkipVerify,
	}); err != nil {
		return nil, fmt.Errorf("secrets.vault: TLS: %w", err)
	}
	config.HttpClient.Transport = limitedTransport{transport}
	client, err := api.NewClient(config)
	if err != nil {
		return nil, fmt.Errorf("secrets.vault: %w", err)
	}
	client.ClearToken() // whatever the environment says: the configuration decides
	client.SetNamespace(v.Namespace)
	return client, nil
}

// connected returns the client, a new one when certificates were replaced. While they cannot be used, the former ones
// are.
func (c *vaultClient) apiClient() *api.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	if tlsDigest := c.vault.TLS.digest(); tlsDigest != c.tlsDigest {
		if next, err := c.vault.newAPIClient(); err == nil {
			c.api.CloneConfig().HttpClient.CloseIdleConnections()
			c.api, c.tlsDigest = next, tlsDigest
		}
	}
	return c.api
}

// read returns the value of a key of a kv secret. A token that is not good any more is fetched anew, once.
func (c *vaultClient) read(ctx context.Context, mount, secret, key string) (string, error) {
	current, err := c.ensureToken(ctx)
	if err != nil {
		return "", err
	}
	data, err := c.readKV(ctx, current, mount, secret)
	if isForbidden(err) && c.shouldReplaceToken(ctx, current) {
		c.invalidateToken(current)
		if current, err = c.ensureToken(ctx); err != nil {
			return "", err
		}
		data, err = c.readKV(ctx, current, mount, secret)
	}
	if err != nil {
		c.mu.Lock()
		delete(c.kvVersions, mount) // it may have been replaced by an engine of the other version
		c.mu.Unlock()
		return "", simplifyError(err)
	}
	value, ok := data[key]
	if !ok {
		return "", fmt.Errorf("key %s: %w", key, ErrNotFound)
	}
	content, err := valueBytes(value, key)
	return string(content), err
}

// spent tells whether another token may be allowed what this one is not. Vault answers alike to one that is not good
// any more, and to a good one that may not read the secret: logging in for each such read would leave it thousands of
// tokens.
func (c *vaultClient) shouldReplaceToken(ctx context.Context, t vaultToken) bool {
	client, err := c.clientWithToken(t)
	if err != nil {
		return false
	}
	if _, err := client.Auth().Token().LookupSelfWithContext(ctx); err != nil {
		return isForbidden(err)
	}
	if time.Since(t.issuedAt) < policyRefreshInterval {
		return false
	}
	if c.login.Method != MethodToken {
		_ = client.Auth().Token().RevokeSelfWithContext(ctx, "") // else it ends by itself
	}
	return true
}

// data reads a kv secret of either version.
func (c *vaultClient) readKV(ctx context.Context, t vaultToken, mount, secret string) (map[string]any, error) {
	client, err := c.clientWithToken(t)
	if err != nil {
		return nil, err
	}
	version, err := c.kvVersion(ctx, client, mount)
	if err != nil {
		return nil, err
	}
	if version == 2 {
		// A path as the HTTP API has it is understood too.
		read, err := client.KVv2(mount).Get(ctx, strings.TrimPrefix(secret, "data/"))
		if errors.Is(err, api.ErrSecretNotFound) || err == nil && read.Data == nil {
			return nil, ErrNotFound // deleted versions have no data
		}
		if err != nil {
			return nil, err
		}
		return read.Data, nil
	}
	read, err := client.KVv1(mount).Get(ctx, secret)
	if errors.Is(err, api.ErrSecretNotFound) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	return read.Data, nil
}

// version asks which version a kv engine has, as Vault's own command line does: whoever may read below the mount may
// ask.
func (c *vaultClient) kvVersion(ctx context.Context, client *api.Client, mount string) (int, error) {
	c.mu.Lock()
	cached := c.kvVersions[mount]
	c.mu.Unlock()
	if cached != 0 {
		return cached, nil
	}
	response, err := client.Logical().ReadWithContext(ctx, path.Join("sys/internal/ui/mounts", mount))
	if err != nil {
		return 0, err
	}
	version := 1
	if response != nil {
		if options, ok := response.Data["options"].(map[string]any); ok && options["version"] == "2" {
			version = 2
		}
	}
	c.mu.Lock()
	c.kvVersions[mount] = version
	c.mu.Unlock()
	return version, nil
}

// as returns a client that uses the token.
func (c *vaultClient) clientWithToken(t vaultToken) (*api.Client, error) {
	client, err := c.apiClient().CloneWithHeaders()
	if err != nil {
		return nil, err
	}
	client.SetToken(t.value)
	return client, nil
}

// present returns the token, and fetches one if there is none that is valid.
func (c *vaultClient) ensureToken(ctx context.Context) (vaultToken, error) {
	if t, ok := c.cachedToken(); ok {
		return t, nil
	}
	select {
	case c.loginSlot <- struct{}{}:
		defer func() { <-c.loginSlot }()
	case <-ctx.Done():
		return vaultToken{}, ctx.Err()
	}
	if t, ok := c.cachedToken(); ok {
		return t, nil // somebody else was here
	}
	return c.fetchToken(ctx)
}

func (c *vaultClient) cachedToken() (vaultToken, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.token, c.token.value != "" && (c.token.expiresAt.IsZero() || time.Now().Before(c.token.expiresAt))
}

func (c *vaultClient) invalidateToken(t vaultToken) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.token.value == t.value {
		c.token = vaultToken{}
	}
}

// fetch logs in. The caller holds logging.
func (c *vaultClient) fetchToken(ctx context.Context) (vaultToken, error) {
	client, err := c.clientWithToken(vaultToken{})
	if err != nil {
		return vaultToken{}, err
	}
	requestedAt := time.Now()
	secret, err := c.login.authenticate(ctx, client)
	if err != nil {
		return vaultToken{}, fmt.Errorf("cannot log in to Vault (%s): %w", c.login.Method, simplifyError(err))
	}
	return c.storeToken(requestedAt, vaultToken{
		value:     secret.ClientToken,
		renewable: secret.Renewable,
		issuedAt:  requestedAt,
	}, secret.LeaseDuration), nil
}

// keepToken remembers a token. It is renewed after half of its life.
func (c *vaultClient) storeToken(requestedAt time.Time, t vaultToken, seconds int) vaultToken {
	if ttl := time.Duration(seconds) * time.Second; ttl > 0 {
		t.renewAt, t.expiresAt = requestedAt.Add(ttl/2), requestedAt.Add(ttl)
	}
	c.mu.Lock()
	c.token = t
	c.mu.Unlock()
	wake.Up(c.tokenChanged)
	return t
}

// keep renews the token after half of its life, and fetches another one where that is not possible, until ctx ends.
func (c *vaultClient) runRenewLoop(ctx context.Context) {
	for {
		c.mu.Lock()
		due := c.token.renewAt
		c.mu.Unlock()
		var timer <-chan time.Time
		if !due.IsZero() {
			timer = time.After(time.Until(due))
		}
		select {
		case <-ctx.Done():
			return
		case <-c.tokenChanged:
			continue
		case <-timer:
		}
		if c.renewOrLogIn(ctx) == nil {
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(loginRetryDelay):
		}
	}
}

// extend makes the token live longer: by renewal, else by logging in again.
func (c *vaultClient) renewOrLogIn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	select {
	case c.loginSlot <- struct{}{}:
		defer func() { <-c.loginSlot }()
	case <-ctx.Done():
		return ctx.Err()
	}
	c.mu.Lock()
	t := c.token
	c.mu.Unlock()
	if t.value == "" || t.renewAt.IsZero() || time.Now().Before(t.renewAt) {
		return nil // it was forgotten or replaced meanwhile
	}
	if t.renewable {
		client, err := c.clientWithToken(t)
		if err != nil {
			return err
		}
		requestedAt := time.Now()
		renewed, err := client.Auth().Token().RenewSelfWithContext(ctx, 0)
		// At its maximum life Vault grants what is left: less than before, so that half of it would come sooner and
		// sooner.
		if err == nil && renewed.Auth != nil &&
			(requestedAt.Add(time.Duration(renewed.Auth.LeaseDuration) * time.Second)).
				After(t.expiresAt.Add(time.Second)) {
			c.storeToken(requestedAt, vaultToken{
				value:     t.value,
				renewable: renewed.Auth.Renewable,
				issuedAt:  t.issuedAt,
			}, renewed.Auth.LeaseDuration)
			return nil
		}
	}
	_, err := c.fetchToken(ctx)
	return err
}

// refused tells that Vault does not take the token.
func isForbidden(err error) bool {
	var response *api.ResponseError
	return errors.As(err, &response) && response.StatusCode == http.StatusForbidden
}

// plain words Vault's answer in one line.
func simplifyError(err error) error {
	var response *api.ResponseError
	if !errors.As(err, &response) {
		return err
	}
	text := strings.Join(response.Errors, "; ")
	if text == "" {
		text = http.StatusText(response.StatusCode)
	}
	return fmt.Errorf("vault returned HTTP %d: %s", response.StatusCode, strings.ReplaceAll(strings.TrimSpace(text), "\n", " "))
}

// decode reads what a token's lookup says.
func parseTokenLookup(data map[string]any) (ttl int, renewable bool) {
	if n, ok := data["ttl"].(json.Number); ok {
		seconds, _ := n.Int64()
		ttl = int(seconds)
	}
	renewable, _ = data["renewable"].(bool)
	return ttl, renewable
}
