package session

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// accountLoadTimeout is how long single accounts can keep a new agent unready. It is below Helm's default timeout and a
// Deployment's default progress deadline.
const accountLoadTimeout = 4 * time.Minute

// startupGate keeps a new agent unready while it cannot serve an account of another agent, so that a rolling update
// keeps the pod that still can. An open gate never closes again.
//
// The gate opens after accountLoadTimeout, unless a whole secret store is failing, the bridge rejects an existing
// account, or the agent would lose more accounts than it serves.
type startupGate struct {
	mu     sync.Mutex
	isOpen bool
	// blockedSince is when only single accounts started to block the gate.
	blockedSince time.Time
	// bridgeResponds is true if the bridge accepts problem reports. servedElsewhere is the bridge's last response.
	bridgeResponds  bool
	servedElsewhere map[string]bool
	// verdicts has the last decision about each account.
	verdicts map[string]*linkv1.AccountVerdict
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

// recordVerdict records the bridge's decision about an account.
func (g *startupGate) recordVerdict(verdict *linkv1.AccountVerdict) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isOpen {
		return
	}
	if g.verdicts == nil {
		g.verdicts = map[string]*linkv1.AccountVerdict{}
	}
	g.verdicts[verdict.GetAccount()] = verdict
}

// findUnaccepted returns a problem for each of the accounts that the bridge has rejected or has yet to decide on. It
// returns nothing once the gate is open.
func (g *startupGate) findUnaccepted(accounts []string) (rejected, undecided []*linkv1.Problem) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.isOpen {
		return nil, nil
	}
	for _, name := range accounts {
		// A problem has no message, so that the bridge does not record its own rejection as a failure to load.
		problem := &linkv1.Problem{Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED, Account: name}
		verdict := g.verdicts[name]
		if verdict == nil {
			problem.ReasonCode = string(reasoncode.Progressing)
			undecided = append(undecided, problem)
		} else if !verdict.GetAccepted() {
			problem.ReasonCode = string(reasoncode.DeclarationRejected)
			rejected = append(rejected, problem)
		}
	}
	return rejected, undecided
}

// check opens the gate if possible. It returns why the gate is closed, or "".
func (g *startupGate) check(now time.Time, problems []*linkv1.Problem, servedCount int) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	var blocking []*linkv1.Problem
	for _, p := range problems {
		if g.isBlocking(p) {
			blocking = append(blocking, p)
		}
	}

	if g.blockedSince.IsZero() || g.needsFix(blocking, servedCount) {
		g.blockedSince = now
	}
	if g.isOpen || len(blocking) == 0 || now.Sub(g.blockedSince) >= accountLoadTimeout {
		g.isOpen = true
		return ""
	}
	return fmt.Sprintf("waiting for %s that another agent may still serve; account %q: %s",
		english.Pluralize(len(blocking), "account"), blocking[0].GetAccount(), g.describe(blocking[0]))
}

// isBlocking reports whether a problem keeps the gate closed. The caller must hold g.mu.
func (g *startupGate) isBlocking(p *linkv1.Problem) bool {
	if p.GetType() != linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED || !g.bridgeResponds {
		return false
	}
	if reasoncode.Code(p.GetReasonCode()) == reasoncode.Progressing {
		return true // A response for this account is from the time when it was loading.
	}
	isServed, isKnown := g.servedElsewhere[p.GetAccount()]
	return isServed || !isKnown
}

// needsFix reports whether the gate stays closed beyond accountLoadTimeout. The caller must hold g.mu.
func (g *startupGate) needsFix(blocking []*linkv1.Problem, servedCount int) bool {
	if len(blocking) > servedCount {
		return true
	}
	return slices.ContainsFunc(blocking, func(p *linkv1.Problem) bool {
		code := reasoncode.Code(p.GetReasonCode())
		if code == reasoncode.DeclarationRejected {
			return g.servedElsewhere[p.GetAccount()]
		}
		if code == reasoncode.SecretStoreUnavailable && len(blocking) == 1 {
			return false // The account's own reference can be the cause, such as a mistyped region.
		}
		return code.IsSecretStoreFailure()
	})
}

// describe returns the cause of a blocking problem. The caller must hold g.mu.
func (g *startupGate) describe(p *linkv1.Problem) string {
	switch reasoncode.Code(p.GetReasonCode()) {
	case reasoncode.DeclarationRejected:
		return "the bridge rejected the account: " + g.verdicts[p.GetAccount()].GetReason()
	case reasoncode.Progressing:
		return "the bridge has not accepted the account yet"
	}
	return cmp.Or(p.GetMessage(), "loading the credentials")
}
