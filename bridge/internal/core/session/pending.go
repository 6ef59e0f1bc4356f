package session

import (
	"maps"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/base/dirty"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file lets the service's loops visit only the accounts that have changed. A loop adds an account again for as
// long as it has work for the account.

// pendingAccounts holds the accounts that each loop must visit.
type pendingAccounts struct {
	verdicts, fences, replicas dirty.Set
	// unaccepted holds the accounts with a waiting or rejected declaration. They are visited less often.
	unaccepted dirty.Set
}

// observeEvent records a change in a session. The change may be based on state that a loop has already seen replaced.
func (p *pendingAccounts) observeEvent(n link.Note) {
	switch n.What {
	case link.NoteAttached, link.NoteContinued:
		p.fences.Add(n.Account)
	default: // No loop depends on the other events.
	}
}

// declarer is a session with its declaration of one account.
type declarer struct {
	session     *session
	declaration *linkv1.Account
}

// declarerIndex finds the sessions that declare an account, whether or not it was accepted. The zero value is empty.
type declarerIndex struct {
	mu        sync.Mutex
	byAccount map[string][]declarer
	bySession map[*session][]*linkv1.Account
}

// set replaces the declarations of a session.
func (x *declarerIndex) set(sess *session, declarations []*linkv1.Account) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byAccount == nil {
		x.byAccount = map[string][]declarer{}
		x.bySession = map[*session][]*linkv1.Account{}
	}
	for _, d := range x.bySession[sess] {
		name := d.GetName()
		x.byAccount[name] = slices.DeleteFunc(x.byAccount[name], func(e declarer) bool { return e.session == sess })
		if len(x.byAccount[name]) == 0 {
			delete(x.byAccount, name)
		}
	}
	if len(declarations) == 0 {
		delete(x.bySession, sess)
		return
	}

	x.bySession[sess] = slices.Clone(declarations)
	for _, d := range declarations {
		x.byAccount[d.GetName()] = append(x.byAccount[d.GetName()], declarer{sess, d})
	}
}

func (x *declarerIndex) find(account string) []declarer {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Clone(x.byAccount[account])
}

func (x *declarerIndex) names() []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Collect(maps.Keys(x.byAccount))
}
