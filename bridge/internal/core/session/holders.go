package session

import (
	"maps"
	"slices"
	"sync"
)

// holderIndex maps each account to the session of this bridge that caches it. The zero value is empty.
//
// Lock order: holderIndex.mu before session.mu.
type holderIndex struct {
	mu        sync.Mutex
	byAccount map[string]*session
}

// find returns the session that caches an account, or nil.
func (x *holderIndex) find(account string) *session {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.byAccount[account]
}

// accounts returns the cached accounts in no particular order.
func (x *holderIndex) accounts() []string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Collect(maps.Keys(x.byAccount))
}

// tryAcquire makes sess the session that caches an account. If a session of another process already caches the account,
// it returns that agent's name instead, and sess must go on standby.
func (x *holderIndex) tryAcquire(sess *session, account, instance string) (heldBy string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if h := x.byAccount[account]; h != nil && h != sess && h.InstanceID() != instance {
		return h.AgentName()
	}
	x.setLocked(sess, account)
	return ""
}

// replace makes sess the session that caches an account, whichever session did before.
func (x *holderIndex) replace(sess *session, account string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.setLocked(sess, account)
}

func (x *holderIndex) setLocked(sess *session, account string) {
	if x.byAccount == nil {
		x.byAccount = map[string]*session{}
	}
	x.byAccount[account] = sess
	if !slices.Contains(sess.acquiredAccounts, account) {
		sess.acquiredAccounts = append(sess.acquiredAccounts, account)
	}
}

// remove records that sess no longer caches an account, or any account if account is empty. It returns the accounts
// that sess was still caching.
func (x *holderIndex) remove(sess *session, account string) (vacated []string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	isRemoved := func(name string) bool { return account == "" || account == name }
	for _, name := range sess.acquiredAccounts {
		if isRemoved(name) && x.byAccount[name] == sess {
			delete(x.byAccount, name)
			vacated = append(vacated, name)
		}
	}
	sess.acquiredAccounts = slices.DeleteFunc(sess.acquiredAccounts, isRemoved)
	return vacated
}
