package session

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestStartupGate_ProtectsAccountsOfOtherReplicas(t *testing.T) {
	served := map[string]bool{"a": true}
	for name, c := range map[string]struct {
		code                                 reasoncode.Code
		served                               map[string]bool
		loadedCount                          int
		isOldBridge, wantOpen, wantOpenLater bool
	}{
		"sealed":          {code: reasoncode.VaultSealed, served: served, loadedCount: 9},
		"no response yet": {code: reasoncode.VaultSealed},
		"only account":    {code: reasoncode.SecretUnreadable, served: served},
		"one of many":     {code: reasoncode.SecretUnreadable, served: served, loadedCount: 9, wantOpenLater: true},
		"wrong region": {code: reasoncode.SecretStoreUnavailable, served: served, loadedCount: 9,
			wantOpenLater: true},
		"old bridge": {code: reasoncode.VaultSealed, isOldBridge: true, wantOpen: true, wantOpenLater: true},
		"not served": {code: reasoncode.VaultSealed, served: map[string]bool{"a": false},
			wantOpen: true, wantOpenLater: true},
	} {
		var g startupGate
		g.reset(!c.isOldBridge)
		g.setServedElsewhere(c.served)
		problems := []*linkv1.Problem{
			{Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED, Account: "a", ReasonCode: string(c.code)}}
		now := time.Now()
		first := g.check(now, problems, c.loadedCount)
		later := g.check(now.Add(accountLoadTimeout), problems, c.loadedCount)
		if (first == "") != c.wantOpen || (later == "") != c.wantOpenLater {
			t.Errorf("%s: got %q, and later %q", name, first, later)
		}
		if reason := g.check(now, nil, 1) + g.check(now, problems, 0); reason != "" {
			t.Errorf("%s: the gate is closed after every account was loaded: %s", name, reason)
		}
	}
}
