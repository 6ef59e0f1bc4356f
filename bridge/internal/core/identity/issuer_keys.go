package identity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/time/rate"
)

func joseAlgorithms() []jose.SignatureAlgorithm {
	list := make([]jose.SignatureAlgorithm, 0, len(signingAlgorithms))
	for _, a := range signingAlgorithms {
		list = append(list, jose.SignatureAlgorithm(a))
	}
	return list
}

// staticKeySet is a key set that never changes.
type staticKeySet struct{ keys *jose.JSONWebKeySet }

// VerifySignature implements oidc.KeySet.
func (k staticKeySet) VerifySignature(_ context.Context, token string) ([]byte, error) {
	parsed, err := jose.ParseSignedCompact(token, joseAlgorithms())
	if err != nil {
		return nil, errors.New("malformed")
	}
	for _, key := range k.keys.Keys {
		if id := parsed.Signatures[0].Header.KeyID; id != "" && key.KeyID != "" && id != key.KeyID {
			continue
		}
		if payload, err := parsed.Verify(key.Key); err == nil {
			return payload, nil
		}
	}
	return nil, errors.New("no key matches the signature")
}

// fileKeySet is a key set that is reloaded when its file changes.
type fileKeySet struct {
	path string

	mu       sync.Mutex
	fileInfo os.FileInfo
	keys     *jose.JSONWebKeySet
}

// VerifySignature implements oidc.KeySet.
func (k *fileKeySet) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	keys, err := k.get()
	if err != nil {
		return nil, fmt.Errorf("fetching keys: %w", err)
	}
	return staticKeySet{keys}.VerifySignature(ctx, token)
}

// get returns the keys in the file. While the file is unreadable or invalid, it returns the last valid keys.
func (k *fileKeySet) get() (*jose.JSONWebKeySet, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	info, err := os.Stat(k.path)
	if err == nil && k.keys != nil && os.SameFile(info, k.fileInfo) && info.ModTime().Equal(k.fileInfo.ModTime()) &&
		info.Size() == k.fileInfo.Size() {
		return k.keys, nil
	}
	var content []byte
	if err == nil {
		content, err = os.ReadFile(k.path)
	}
	var keys *jose.JSONWebKeySet
	if err == nil {
		keys, err = parseKeys(content)
	}
	if err != nil {
		if k.keys != nil {
			return k.keys, nil
		}
		return nil, fmt.Errorf("%s: %w", k.path, err)
	}
	k.keys, k.fileInfo = keys, info
	return keys, nil
}

func parseKeys(content []byte) (*jose.JSONWebKeySet, error) {
	var set jose.JSONWebKeySet
	if err := json.Unmarshal(content, &set); err != nil {
		return nil, errors.New(`not a valid JSON Web Key Set; expected the output of "kubectl get --raw /openid/v1/jwks"`)
	}
	// Keep only public keys. With a symmetric key, anyone who can read the file could sign tokens.
	publicKeys := set.Keys[:0]
	for _, key := range set.Keys {
		if key.IsPublic() && key.Valid() {
			publicKeys = append(publicKeys, key)
		}
	}
	if set.Keys = publicKeys; len(publicKeys) == 0 {
		return nil, errors.New("no public key found")
	}
	return &set, nil
}

// rateLimitedTransport fails requests to an issuer that exceed a rate limit.
type rateLimitedTransport struct {
	limiter *rate.Limiter
	next    http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (s *rateLimitedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !s.limiter.Allow() {
		return nil, errors.New("requests to the issuer are rate limited")
	}
	return s.next.RoundTrip(r)
}

// bearerTransport adds a bearer token, which it reads from a file for each request.
type bearerTransport struct {
	file string
	next http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (b *bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if b.file != "" {
		content, err := os.ReadFile(b.file)
		if err != nil {
			return nil, fmt.Errorf("tokenFile: %w", err)
		}
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(content)))
	}
	return b.next.RoundTrip(r)
}
