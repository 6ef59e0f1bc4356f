package secrets

import (
	"cmp"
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
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/netproxy"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
)

// VaultConfig configures the connection to Vault and the agent's login.
type VaultConfig struct {
	URL string
	// Namespace is the namespace in Vault Enterprise or HCP Vault. It is empty otherwise.
	Namespace string
	TLS       VaultTLS
	// NoProxy makes requests to Vault ignore HTTPS_PROXY.
	NoProxy bool
	// Login configures how the agent gets a token.
	Login LoginConfig
}

// VaultTLS configures TLS for connections to Vault.
type VaultTLS struct {
	CAFile, ServerName string
	// CAPEM holds CA certificates, and CADir is a directory of them. The order of precedence is CAFile, CAPEM, CADir.
	CAPEM, CADir       string
	CertFile, KeyFile  string
	InsecureSkipVerify bool
}

// vaultClient reads KV secrets. It logs in on first use and caches the token.
type vaultClient struct {
	config VaultConfig
	login  LoginConfig
	// loginSemaphore is a semaphore of size one that is held while a token is fetched or renewed.
	loginSemaphore chan struct{}
	// tokenChanged notifies runRenewLoop of a new token.
	tokenChanged chan struct{}

	mu sync.Mutex
	// api is the Vault API client. It is recreated when the digest of the TLS files differs from tlsDigest.
	api       *api.Client
	tlsDigest [sha256.Size]byte
	token     vaultToken
	// kvVersions caches the version of each KV engine, by mount path.
	kvVersions map[string]int
}

// vaultToken is a Vault token and its lifetime.
type vaultToken struct {
	value string
	// renewAt is when the token must be renewed or replaced. renewAt and expiresAt are zero if the token never expires.
	renewAt, expiresAt time.Time
	renewable          bool
	// issuedAt is when the token was fetched.
	issuedAt time.Time
}

// loginRetryDelay is the wait before the next attempt after the agent could neither renew its Vault token nor log in
// again.
const loginRetryDelay = 10 * time.Second

// minTokenAgeForReplacement is how old a valid token must be before a denied read causes a new login. A new login can
// help, because permissions that were added to a role apply only to new tokens.
const minTokenAgeForReplacement = 10 * time.Minute

func newVaultClient(v VaultConfig) (*vaultClient, error) {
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
		config:         v,
		api:            client,
		tlsDigest:      tlsDigest,
		login:          v.Login,
		loginSemaphore: make(chan struct{}, 1),
		tokenChanged:   make(chan struct{}, 1),
		kvVersions:     map[string]int{},
	}, nil
}

// digest returns a hash of the readable TLS files, so that changes can be detected without keeping the private key.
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

// newAPIClient returns a client without a token. It makes no network requests.
func (v VaultConfig) newAPIClient() (*api.Client, error) {
	transport := &http.Transport{
		Proxy:               netproxy.FromEnvironment(os.Getenv).ProxyURL,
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
	// Disable redirects in net/http, which would send the token to any host. The Vault client follows one redirect
	// itself, and never from HTTPS to HTTP.
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	config := &api.Config{Address: v.URL, HttpClient: &http.Client{Transport: transport, CheckRedirect: noRedirects},
		Timeout: requestTimeout, MaxRetries: 1, Backoff: api.DefaultConfig().Backoff}
	if err := config.ConfigureTLS(&api.TLSConfig{
		CACert:        v.TLS.CAFile,
		CACertBytes:   []byte(v.TLS.CAPEM),
		CAPath:        v.TLS.CADir,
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
	// Discard any token that the Vault library read from the environment. The agent uses only its configured login.
	client.ClearToken()
	client.SetNamespace(v.Namespace)
	return client, nil
}

// apiClient returns the API client, and recreates it if the TLS files have changed. If the new files are invalid, it
// keeps the previous client.
func (c *vaultClient) apiClient() *api.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	if tlsDigest := c.config.TLS.digest(); tlsDigest != c.tlsDigest {
		if next, err := c.config.newAPIClient(); err == nil {
			c.api.CloneConfig().HttpClient.CloseIdleConnections()
			c.api, c.tlsDigest = next, tlsDigest
		}
	}
	return c.api
}

// read returns the value of a key in a KV secret. If the token is no longer valid, read logs in again and retries once.
func (c *vaultClient) read(ctx context.Context, mount, secret, key string) (string, error) {
	current, err := c.ensureToken(ctx)
	if err != nil {
		return "", err
	}
	data, err := c.readKV(ctx, current, mount, secret)
	if isForbidden(err) && c.login.Method == MethodNone {
		return "", fmt.Errorf("%w; the agent sent no token, so set secrets.vault.authMethod, "+
			"or check the token of the proxy at secrets.vault.url", simplifyError(err))
	}
	if isForbidden(err) && c.shouldReplaceToken(ctx, current) {
		c.invalidateToken(current)
		if current, err = c.ensureToken(ctx); err != nil {
			return "", err
		}
		data, err = c.readKV(ctx, current, mount, secret)
	}
	if err != nil {
		return "", simplifyError(err)
	}
	value, ok := data[key]
	if nested, isMap := data["data"].(map[string]any); !ok && isMap {
		value, ok = nested[key] // Armory also accepts the layout of KV version 2 in a version 1 engine.
	}
	if !ok {
		return "", fmt.Errorf("key %s: %w", key, ErrNotFound)
	}
	content, err := valueBytes(value, key)
	return string(content), err
}

// shouldReplaceToken reports whether to log in again after Vault denied a read with token t. Vault returns the same
// error for an invalid token and for a missing permission, so shouldReplaceToken looks up the token to distinguish the
// two. Logging in after every denied read would create thousands of tokens.
func (c *vaultClient) shouldReplaceToken(ctx context.Context, t vaultToken) bool {
	client, err := c.clientWithToken(t)
	if err != nil {
		return false
	}
	if c.login.Method == MethodToken {
		if current, err := c.login.readToken(); err == nil && current != t.value {
			return true
		}
	}
	if _, err := lookUpSelf(ctx, client); err != nil {
		return isForbidden(err)
	}
	if time.Since(t.issuedAt) < minTokenAgeForReplacement {
		return false
	}
	if c.login.Method != MethodToken {
		// Revoke the old token. Ignore a failure, because the token eventually expires.
		_ = client.Auth().Token().RevokeSelfWithContext(ctx, "")
	}
	return true
}

// clientWithToken returns a client that uses t.
func (c *vaultClient) clientWithToken(t vaultToken) (*api.Client, error) {
	client, err := c.apiClient().CloneWithHeaders()
	if err != nil {
		return nil, err
	}
	client.SetToken(t.value)
	return client, nil
}

// ensureToken returns the cached token, or logs in if there is no valid token.
func (c *vaultClient) ensureToken(ctx context.Context) (vaultToken, error) {
	if c.login.Method == MethodNone {
		return vaultToken{}, nil
	}
	if t, ok := c.cachedToken(); ok {
		return t, nil
	}
	select {
	case c.loginSemaphore <- struct{}{}:
		defer func() { <-c.loginSemaphore }()
	case <-ctx.Done():
		return vaultToken{}, ctx.Err()
	}
	if t, ok := c.cachedToken(); ok {
		return t, nil // Another goroutine logged in while this goroutine waited for the semaphore.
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

// fetchToken logs in and caches the new token. The caller must hold loginSemaphore.
func (c *vaultClient) fetchToken(ctx context.Context) (vaultToken, error) {
	client, err := c.clientWithToken(vaultToken{})
	if err != nil {
		return vaultToken{}, err
	}
	requestedAt := time.Now()
	secret, err := c.login.authenticate(ctx, client)
	if err != nil {
		err = fmt.Errorf("cannot log in to Vault (%s): %w", c.login.Method, simplifyError(err))
		return vaultToken{}, classifyError(err, reasoncode.VaultLoginFailed).Wrap(err)
	}
	return c.storeToken(requestedAt, vaultToken{
		value:     secret.ClientToken,
		renewable: secret.Renewable,
		issuedAt:  requestedAt,
	}, secret.LeaseDuration), nil
}

// storeToken caches a token and schedules its renewal at half of its TTL.
func (c *vaultClient) storeToken(requestedAt time.Time, t vaultToken, seconds int) vaultToken {
	if ttl := time.Duration(seconds) * time.Second; ttl > 0 {
		t.renewAt, t.expiresAt = requestedAt.Add(ttl/2), requestedAt.Add(ttl)
	}
	c.mu.Lock()
	c.token = t
	c.mu.Unlock()
	wake.Notify(c.tokenChanged)
	return t
}

// runRenewLoop renews or replaces the token at half of its TTL, until ctx is canceled.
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
		if backoff.Sleep(ctx, loginRetryDelay) != nil {
			return
		}
	}
}

// renewOrLogIn renews the token, or logs in again if renewal is not possible.
func (c *vaultClient) renewOrLogIn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	select {
	case c.loginSemaphore <- struct{}{}:
		defer func() { <-c.loginSemaphore }()
	case <-ctx.Done():
		return ctx.Err()
	}
	c.mu.Lock()
	t := c.token
	c.mu.Unlock()
	if t.value == "" || t.renewAt.IsZero() || time.Now().Before(t.renewAt) {
		return nil // Skip the renewal, because another goroutine has invalidated or replaced the token.
	}
	if t.renewable {
		client, err := c.clientWithToken(t)
		if err != nil {
			return err
		}
		requestedAt := time.Now()
		renewed, err := client.Auth().Token().RenewSelfWithContext(ctx, 0)
		// Keep the token only if the renewal extended its lifetime. Near the maximum TTL, Vault grants only the
		// remaining time, so renewals would become more and more frequent. Log in again in that case.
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

// isForbidden reports whether Vault responded with 403 Forbidden.
func isForbidden(err error) bool { return hasStatus(err, http.StatusForbidden) }

// hasStatus reports whether err is a response from Vault with the given HTTP status.
func hasStatus(err error, status int) bool {
	var response *api.ResponseError
	return errors.As(err, &response) && response.StatusCode == status
}

// simplifyError formats a Vault error response as a single line. It adds a reason code if Vault is unavailable.
func simplifyError(err error) error {
	var response *api.ResponseError
	if !errors.As(err, &response) {
		return err
	}
	text := cmp.Or(strings.Join(response.Errors, "; "), http.StatusText(response.StatusCode))
	err = fmt.Errorf("vault returned HTTP %d: %s", response.StatusCode, strings.Join(strings.Fields(text), " "))
	switch {
	case strings.Contains(text, "Vault is sealed"): // Vault has no error codes, and uses 503 for other states too.
		return reasoncode.VaultSealed.Wrap(err)
	case response.StatusCode >= http.StatusInternalServerError, response.StatusCode == http.StatusTooManyRequests:
		return reasoncode.SecretStoreUnavailable.Wrap(err)
	}
	return err
}

// parseTokenLookup parses the response to a token lookup.
func parseTokenLookup(data map[string]any) (ttl int, renewable bool) {
	if n, ok := data["ttl"].(json.Number); ok {
		seconds, _ := n.Int64()
		ttl = int(seconds)
	}
	renewable, _ = data["renewable"].(bool)
	return ttl, renewable
}
