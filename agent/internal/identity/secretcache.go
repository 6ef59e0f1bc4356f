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
// secret is read again after the refresh interval, so that it can be rotated. If that fails, the last value is used.
type SecretCache struct {
	read    func(context.Context, secrets.Reference) ([]byte, error)
	refresh time.Duration

	mu   sync.Mutex
	have map[string]heard
}

// heard is a secret as it was at a time.
type heard struct {
	text string
	at   time.Time
}

// NewSecretCache reads secrets where a configuration says. It talks to nobody before it is asked.
func NewSecretCache(cfg *config.Config) (*SecretCache, error) {
	reader, err := secrets.New(secrets.Options{Vault: cfg.Secrets.Vault, Cloud: cloud.New(nil)})
	if err != nil {
		return nil, err
	}
	return &SecretCache{read: reader.Read, refresh: cfg.Secrets.Refresh, have: map[string]heard{}}, nil
}

// Token returns a token, wherever it is.
func (t *SecretCache) Token(source config.TokenSource) (string, error) {
	from, elsewhere := source.Reference()
	if !elsewhere {
		token, err := source.Token()
		return token.Reveal(), err
	}
	text, err := t.secret(from)
	if err != nil {
		return "", err
	}
	if text = strings.TrimSpace(text); text == "" || strings.ContainsAny(text, " \t\r\n") {
		return "", fmt.Errorf("secret %s must contain only the token", from)
	}
	return text, nil
}

// Password returns what reads a password; nil: there is none.
func (t *SecretCache) Password(given config.Secret) func() ([]byte, error) {
	text := given.Reveal()
	switch from, err := secrets.Parse(text); {
	case text == "":
		return nil
	case !secrets.IsReference(text):
		return func() ([]byte, error) { return []byte(text), nil }
	default:
		return func() ([]byte, error) {
			if err != nil {
				return nil, err
			}
			password, err := t.secret(from)
			return []byte(strings.TrimRight(password, "\r\n")), err
		}
	}
}

func (t *SecretCache) secret(from secrets.Reference) (string, error) {
	name := from.String()
	t.mu.Lock()
	last, known := t.have[name]
	t.mu.Unlock()
	if known && time.Since(last.at) < t.refresh {
		return last.text, nil
	}
	content, err := t.read(context.Background(), from) // has a limit of its own
	if err != nil {
		if known {
			return last.text, nil // it may be good still, and the bridge says so if it is not
		}
		return "", err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.have[name] = heard{text: string(content), at: time.Now()}
	return string(content), nil
}
