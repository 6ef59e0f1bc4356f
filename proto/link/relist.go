package link

import (
	"slices"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file carries a bridge's request to list an account's resources again, and the agent's response. A comparison
// alone shows only that the database matches the agent's index (Records), which a silent watch leaves out of date.

// Relist asks the agent to list resources from the API server again. It reports whether it sent the request, which
// requires an attached account. A RelistDone action follows, unless the account is detached first.
func (b *Bridge) Relist(now time.Time, request *linkv1.Relist) bool {
	b.advanceClock(now)
	acc := b.accounts[request.GetAccount()]
	if b.ended || acc == nil || acc.phase != phaseAttached {
		return false
	}
	b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Relist{Relist: request}})
	return true
}

func (b *Bridge) receiveRelisted(response *linkv1.Relisted) {
	if acc := b.accounts[response.GetAccount()]; acc != nil && acc.phase == phaseAttached {
		b.emit(RelistDone{Response: response})
	}
}

// Relisted completes a StartRelist action. The host program must already have passed the listed objects to Agent.Put.
// If the session has ended, nothing is sent.
func (a *Agent) Relisted(now time.Time, response *linkv1.Relisted) {
	a.advanceClock(now)
	s := a.session
	if !s.isOpen() || a.accounts[response.GetAccount()] == nil {
		return
	}
	// Keep one response for each account, because the bridge waits only for its latest request.
	s.pendingRelisted = append(slices.DeleteFunc(s.pendingRelisted, func(r *linkv1.Relisted) bool {
		return r.GetAccount() == response.GetAccount()
	}), response)
}
