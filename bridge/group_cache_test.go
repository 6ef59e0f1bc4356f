package bridge

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
)

func TestMayTrustRows_RequiresSyncedSession(t *testing.T) {
	local, remote := accounts.Account{LocalSessionIDs: []string{"1"}}, accounts.Account{OtherBridges: []string{"b"}}
	deployments, services := []string{"deployment"}, []string{"service"}
	for name, c := range map[string]struct {
		account          accounts.Account
		synced, pending  []string
		inPipeline, want bool
	}{
		"synced":                    {local, deployments, services, false, true},
		"pending":                   {local, services, deployments, true, false},
		"just reconnected":          {local, nil, nil, true, false},
		"other bridge for Deck":     {remote, nil, nil, false, false},
		"other bridge for pipeline": {remote, nil, nil, true, true},
	} {
		if got := mayTrustRows(c.account, "deployment", c.synced, c.pending, c.inPipeline); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
