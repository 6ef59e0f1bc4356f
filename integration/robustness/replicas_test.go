package robustness

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestReplicas_ShareAccountsAndKeepThemUnderClockSkew(t *testing.T) {
	invariant.Fencing(t)
	i := newInstall(t)
	i.awaitSharedAccounts(t)
	must.NoError(t, i.Restart(t.Context(), agentProcess, 0, true))
	i.awaitSharedAccounts(t)

	before, err := i.readHealthyEpochs(t.Context())
	must.NoError(t, err)
	for n := range bridgeCount {
		for _, skew := range []time.Duration{10 * time.Minute, -10 * time.Minute, 0} {
			i.setClock(t, component{bridgeProcess, n}, skew)
			time.Sleep(3 * heartbeatInterval) // A wrong decision needs a silence timeout.
			after, err := i.readHealthyEpochs(t.Context())
			must.NoError(t, err)
			if !maps.Equal(before, after) {
				t.Fatalf("with the clock of bridge %d off by %s, the epochs changed from %v to %v", n, skew, before, after)
			}
		}
	}
}

// awaitSharedAccounts waits until each agent caches one account.
func (i *install) awaitSharedAccounts(t *testing.T) {
	t.Helper()
	await(t, "one account for each agent", func(ctx context.Context) error {
		accountByHolder, err := i.queryPairs(ctx, `SELECT f.holder, f.account FROM fairlead_fence f
 JOIN fairlead_session s ON s.account = f.account AND s.instance = f.holder`)
		if err == nil && len(accountByHolder) != agentCount {
			return fmt.Errorf("the holders are %v", accountByHolder)
		}
		return err
	})
	i.awaitServing(t)
}
