package identity

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

func TestExplainDisconnect_BlamesOnlyTheSessionsToken(t *testing.T) {
	lastSeen := time.Now()
	at := func(d time.Duration) int64 { return lastSeen.Add(d).UnixMilli() }
	for name, c := range map[string]struct {
		tokens []store.Token
		want   reasoncode.Code
	}{
		"revoked":                  {[]store.Token{{RevokedAt: at(-time.Second)}, {}}, reasoncode.Revoked},
		"expired":                  {[]store.Token{{ExpiresAt: at(-time.Second)}}, reasoncode.Expired},
		"rotated earlier":          {[]store.Token{{RevokedAt: at(-time.Hour)}}, ""},
		"revoked later":            {[]store.Token{{RevokedAt: at(time.Hour)}}, reasoncode.Revoked},
		"one of two revoked later": {[]store.Token{{RevokedAt: at(time.Hour)}, {}}, ""},
		"user token":               {[]store.Token{{RevokedAt: at(0), Role: "viewer"}}, ""},
	} {
		m := NewTokenManager(nil, nil)
		for i, token := range c.tokens {
			token.ID, token.Hash[0], token.AccountPatterns = string(rune('a'+i)), byte(i), []string{"prod"}
			m.updateCache([]store.Token{token}, lastSeen)
		}
		if err := m.Lockouts().ExplainDisconnect("prod", lastSeen); reasoncode.FromError(err) != c.want {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
		if err := m.Lockouts().ExplainDisconnect("other", lastSeen); err != nil {
			t.Errorf("%s: another account got %v", name, err)
		}
	}
}
