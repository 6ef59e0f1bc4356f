package identity

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/secrets"
)

// SecretCache resolves the tokens and passwords of the configuration, which may refer to an external secret store. A
// secret is read again after the refresh interval, so that it can be rotated. If that read fails, the cache returns the
// last value.
type SecretCache struct {
	readSecret      func(context.Context, secrets.Reference) ([]byte, error)
	refreshInterval time.Duration

	mu      sync.Mutex
	entries map[string]cachedSecret
}

// cachedSecret is a secret value and the time when it was read.
type cachedSecret struct {
	value  string
	readAt time.Time
}

// NewSecretCache returns a cache for the secret stores in cfg. It makes no network requests.
func NewSecretCache(cfg *config.Config) (*SecretCache, error) {
	reader, err := secrets.New(secrets.Options{Vault: cfg.Secrets.Vault, Cloud: cloud.New(nil)})
	if err != nil {
		return nil, err
	}
	return &SecretCache{readSecret: reader.Read, refreshInterval: cfg.Secrets.Refresh,
			entries: map[string]cachedSecret{}},
		nil
}

// Token returns the token from source, resolving a secret reference if necessary.
func (c *SecretCache) Token(source config.TokenSource) (string, error) {
	ref, isReference := source.Reference()
	if !isReference {
		token, err := source.Token()
		return token.Reveal(), err
	}
	text, err := c.get(ref)
	if err != nil {
		return "", err
	}
	if text = strings.TrimSpace(text); text == "" || strings.ContainsAny(text, " \t\r\n") {
		return "", fmt.Errorf("secret %s must contain only the token", ref)
	}
	return text, nil
}

// PasswordFunc returns a function that reads the password, or nil if no password is set.
func (c *SecretCache) PasswordFunc(secret config.Secret) func() ([]byte, error) {
	text := secret.Reveal()
	switch ref, err := secrets.Parse(text); {
	case text == "":
		return nil
	case !secrets.IsReference(text):
		return func() ([]byte, error) { return []byte(text), nil }
	default:
		return func() ([]byte, error) {
			if err != nil {
				return nil, err
			}
			password, err := c.get(ref)
			return []byte(strings.TrimRight(password, "\r\n")), err
		}
	}
}

func (c *SecretCache) get(ref secrets.Reference) (string, error) {
	name := ref.String()
	c.mu.Lock()
	last, cached := c.entries[name]
	c.mu.Unlock()
	if cached && time.Since(last.readAt) < c.refreshInterval {
		return last.value, nil
	}
	// The context needs no deadline, because secrets.Reader applies its own timeout.
	content, err := c.readSecret(context.Background(), ref)
	if err != nil {
		if !cached {
			return "", err
		}
		// Keep the cached value for another interval, so that an unreachable store does not delay every caller. The
		// value may still be valid, and the bridge rejects an outdated token.
		content = []byte(last.value)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries[name] = cachedSecret{value: string(content), readAt: time.Now()}
	return string(content), nil
}
