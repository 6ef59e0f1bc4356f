package session

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// accountLoadTimeout is how long single accounts can keep a new agent unready. It is below Helm's default timeout and a
// Deployment's default progress deadline.
const accountLoadTimeout = 4 * time.Minute

// startupGate keeps a new agent unready while it cannot load an account that another agent serves, so that a rolling
// update keeps the pod that still has the credentials. An open gate never closes again.
//
// The gate opens after accountLoadTimeout, unless a whole secret store is failing or the agent would lose more accounts
// than it serves.
type startupGate struct {
	mu     sync.Mutex
	isOpen bool
	// blockedSince is when only single accounts started to block the gate.
	blockedSince time.Time
	// bridgeResponds is false for an older bridge. servedElsewhere is the bridge's last response.
	bridgeResponds  bool
	servedElsewhere map[string]bool
}

// reset discards the response of the previous session.
func (g *startupGate) reset(bridgeResponds bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.bridgeResponds, g.servedElsewhere = bridgeResponds, nil
}

func (g *startupGate) setServedElsewhere(accounts map[string]bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.servedElsewhere = accounts
}

// check opens the gate if possible. It returns why the gate is closed, or "".
func (g *startupGate) check(now time.Time, problems []*linkv1.Problem, loadedCount int) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	var blocking []*linkv1.Problem
	isStoreFailing := false
	for _, p := range problems {
		isServed, isKnown := g.servedElsewhere[p.GetAccount()]
		if p.GetType() == linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED && g.bridgeResponds && (isServed || !isKnown) {
			blocking = append(blocking, p)
			isStoreFailing = isStoreFailing || reasoncode.Code(p.GetReasonCode()).IsSecretStoreFailure()
		}
	}
	if len(blocking) == 1 && reasoncode.Code(blocking[0].GetReasonCode()) == reasoncode.SecretStoreUnavailable {
		isStoreFailing = false // The account's own reference can be the cause, such as a mistyped region.
	}
	if g.blockedSince.IsZero() || isStoreFailing || len(blocking) > loadedCount {
		g.blockedSince = now
	}
	if g.isOpen || len(blocking) == 0 || now.Sub(g.blockedSince) >= accountLoadTimeout {
		g.isOpen = true
		return ""
	}
	return fmt.Sprintf("waiting for %s that another agent may still serve; account %q: %s",
		english.Pluralize(len(blocking), "account"), blocking[0].GetAccount(),
		cmp.Or(blocking[0].GetMessage(), "loading the credentials"))
}
