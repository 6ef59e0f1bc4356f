package bridgetest

import (
	"crypto/ed25519"
	"encoding/json"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// AddFakeIssuer adds the rules to admin.oidc, for a fake identity provider with a static key. It returns a function
// that issues tokens with the given subject and claims.
func AddFakeIssuer(t *testing.T, c *config.Config, rules ...identity.TokenRule) func(string, map[string]any) string {
	t.Helper()
	const issuer, audience = "https://login.invalid", "fairlead"
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, nil)
	must.NoError(t, err)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public()}}})
	must.NoError(t, err)
	for _, rule := range rules {
		rule.Issuer, rule.Audience, rule.JWKS = issuer, audience, string(keys)
		c.Admin.OIDC = append(c.Admin.OIDC, rule)
	}
	return func(subject string, claims map[string]any) string {
		t.Helper()
		token, err := jwt.Signed(signer).Claims(jwt.Claims{Issuer: issuer, Subject: subject,
			Audience: jwt.Audience{audience}, Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour))}).
			Claims(claims).Serialize()
		must.NoError(t, err)
		return token
	}
}
