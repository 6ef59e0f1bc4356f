package group

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture simulates a bridge's environment: the accounts, their clusters and the database.
type fixture struct {
	accounts []call.Account
	loading  bool // true while the bridge has not loaded all accounts
	specs    []groupspec.Spec
	// intercept can replace a member's response. If it returns neither an outcome nor an error, the fake cluster
	// responds.
	intercept func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error)
	// policies has the health settings of the members that do not use the defaults.
	policies map[string]readiness.Policy

	mu sync.Mutex
	fakeDatabase
	clusters map[string]*fakeCluster
	frozen   map[string]string
	// operations is the operation history, oldest first.
	operations []store.Operation
	// These are the counts that the circuit breaker reads, and the number of times that it was reset.
	changedAccounts, failingAccounts, breakerResets int
	// changed lists the members that received a change, in order, and dryRuns lists the members that received a dry
	// run.
	changed, dryRuns []string
}

// newFixture returns a fixture with the accounts shop-00, shop-01 and so on, and a group that contains all of them.
func newFixture(accounts int) *fixture {
	w := &fixture{
		specs: []groupspec.Spec{{Name: "shops", Accounts: []string{"shop-*"},
			Waves: []groupspec.Wave{{Accounts: 1}, {Share: 0.1}}}},
		clusters: map[string]*fakeCluster{}, frozen: map[string]string{},
		fakeDatabase: fakeDatabase{
			journal: map[string]*journalRow{},
			polls:   map[string]time.Time{}, desired: map[[2]string]store.GroupObject{},
			previous: map[string]store.PreviousState{}, deliveries: map[string][]byte{},
		},
	}
	for range accounts {
		w.addMember()
	}
	return w
}

func (w *fixture) addMember() {
	name := fmt.Sprintf("shop-%02d", len(w.accounts))
	w.accounts = append(w.accounts, call.Account{Declaration: &linkv1.Account{Name: name}})
	w.clusters[name] = newFakeCluster()
}

// withFixture runs a test with a fake clock. The group has three members, one in each wave, and checks their health.
func withFixture(t *testing.T, test func(t *testing.T, w *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		w.specs[0].Waves, w.specs[0].ReadinessTimeout = []groupspec.Wave{{Accounts: 1}, {Accounts: 2}}, time.Minute
		test(t, w)
		w.expectReasonCodes(t)
	})
}

// runWithFixture is like withFixture, but runs a subtest.
func runWithFixture(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { withFixture(t, test) })
}

var allVisible = identity.FullVisibility()

func (w *fixture) withLock(fn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn()
}
