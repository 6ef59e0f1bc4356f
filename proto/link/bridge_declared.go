package link

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// handleDeclaration processes the agent's complete list of accounts. The session stops serving any account that is
// missing from the list. Only the accounts named in removed are also removed from Clouddriver.
func (b *Bridge) handleDeclaration(accounts []*linkv1.Account, removed []string) {
	if len(accounts) > b.cfg.Accounts || len(b.pendingRemovals)+len(removed) > b.cfg.Accounts {
		b.closeWithProtocolError(fmt.Sprintf("the agent declared more than %d accounts", b.cfg.Accounts))
		return
	}
	for _, name := range removed {
		if len(name) > maxNameBytes {
			b.closeWithProtocolError(fmt.Sprintf("the agent removed an account with a name of %d bytes (limit %d)", len(name),
				maxNameBytes))
			return
		}
	}
	b.awaitingAccounts = false
	previous := b.accounts
	b.accounts = make(map[string]*bridgeAccount, len(accounts))
	b.accountList = b.accountList[:0]
	for _, declared := range accounts {
		name := declared.GetName()
		if size := proto.Size(declared); len(name) > maxNameBytes || size > maxDeclarationBytes {
			b.closeWithProtocolError(fmt.Sprintf(
				"the agent declared an account of %d bytes with a name of %d bytes (the limits are %d and %d)", size,
				len(name), maxDeclarationBytes, maxNameBytes))
			return
		}
		if name == "" || b.accounts[name] != nil {
			b.closeWithProtocolError(fmt.Sprintf("the agent declared account %q with an empty or duplicate name", name))
			return
		}
		acc := previous[name]
		if acc == nil {
			acc = newBridgeAccount(name, b.resumeRequestsByAccount[name])
		}
		delete(previous, name)
		// Declaring an account again cancels its pending removal.
		b.pendingRemovals = removeName(b.pendingRemovals, name)
		acc.declaration = declared
		b.accounts[name] = acc
		b.accountList = append(b.accountList, acc)
	}
	for _, name := range sortedNames(previous) {
		b.removeAccount(previous[name], "the agent no longer declares the account")
	}
	b.pendingRemovals = append(b.pendingRemovals, removed...)
	b.emitDeclare()
}

// removeAccount detaches an account that leaves this session and releases its state.
func (b *Bridge) removeAccount(acc *bridgeAccount, reason string) {
	b.clusterInfoBytes -= acc.clusterInfoBytes
	acc.clusterInfoBytes = 0
	b.detach(acc, reason)
	if len(b.resumeRequestsByAccount) < 2*b.cfg.Accounts {
		// Remember the last epoch, so that it is not reused if the agent declares the account again. The account would
		// then have new records and need a full comparison.
		b.resumeRequestsByAccount[acc.name] = &linkv1.Resume{Account: acc.name, Epoch: acc.lastEpoch, Anew: true}
	}
	if acc.accepted {
		acc.accepted = false
		b.emit(Note{What: NoteWithdrawn, Account: acc.name})
	}
}

// Removed records that another agent or a user removed an account from Clouddriver. The session stops serving the
// account, because the next Declare action would otherwise register it again. The account is registered again only when
// the agent sends a new list of accounts.
func (b *Bridge) Removed(now time.Time, account string) {
	b.advanceClock(now)
	acc := b.accounts[account]
	if b.ended || acc == nil {
		return
	}
	delete(b.accounts, account)
	remaining := b.accountList[:0]
	for _, other := range b.accountList {
		if other != acc {
			remaining = append(remaining, other)
		}
	}
	b.accountList = remaining
	b.removeAccount(acc, "the account was removed")
}

// emitDeclare emits a Declare action. At most one is in progress; changes that arrive in the meantime are combined into
// one more Declare.
func (b *Bridge) emitDeclare() {
	if b.declareInProgress {
		b.declareQueued = true
		return
	}
	list := make([]*linkv1.Account, len(b.accountList))
	for i, acc := range b.accountList {
		list[i] = acc.declaration
	}
	b.declareInProgress, b.declareQueued = true, false
	b.emit(Declare{Agent: b.agent, Accounts: list, Removed: append([]string(nil), b.pendingRemovals...)})
}

// Reconsider declares all accounts to the registry again. Call it when the registry's decision to accept or reject an
// account may have changed.
func (b *Bridge) Reconsider(now time.Time) {
	b.advanceClock(now)
	if !b.ended && b.agent != nil && !b.awaitingAccounts {
		b.emitDeclare()
	}
}

// DeclareDone completes a Declare action, with the registry's decision for each declared or removed account. A non-nil
// err means that some decisions are missing. In that case DeclareDone applies the decisions that it has, and the
// Declare action is retried.
func (b *Bridge) DeclareDone(now time.Time, verdicts []*linkv1.AccountVerdict, err error) {
	b.advanceClock(now)
	if b.ended || !b.declareInProgress {
		return
	}
	b.declareInProgress = false
	for _, v := range verdicts {
		b.applyAccountDecision(v)
	}
	if err != nil {
		b.declareRetryTimer.recordFailure(b.now, b.cfg.Rand)
		return
	}
	b.declareRetryTimer.reset()
	if b.declareQueued {
		b.emitDeclare()
	}
}

// applyAccountDecision applies the registry's decision to accept or reject one account. It forwards the decision to the
// agent only if it changed.
func (b *Bridge) applyAccountDecision(v *linkv1.AccountVerdict) {
	frame := &linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: v}}
	if v.GetRemoved() {
		n := len(b.pendingRemovals)
		if b.pendingRemovals = removeName(b.pendingRemovals, v.GetAccount()); len(b.pendingRemovals) < n {
			b.sendSession(frame)
		}
		return
	}
	acc := b.accounts[v.GetAccount()]
	if acc == nil {
		return // the agent withdrew the account after the Declare
	}
	if acc.hasDecision && acc.accepted == v.GetAccepted() && acc.lastDecision.GetReason() == v.GetReason() {
		if !proto.Equal(acc.lastDecision, v) {
			acc.lastDecision = v // The result is the same, but the cache policy or the settings have changed.
			b.sendSession(frame)
		}
		return
	}
	acc.hasDecision, acc.lastDecision = true, v
	b.sendSession(frame)
	if !v.GetAccepted() {
		b.detach(acc, v.GetReason())
		acc.needsFullAttach = true // The agent buffers no changes for a rejected account, so it cannot resume.
		if acc.accepted {
			b.emit(Note{What: NoteWithdrawn, Account: acc.name})
		}
		acc.accepted = false
		b.emit(Note{What: NoteRefused, Account: acc.name, Reason: v.GetReason(), IsWaiting: v.GetWaiting()})
		return
	}
	acc.accepted = true
	b.emit(Note{What: NoteAccepted, Account: acc.name})
	if acc.pendingClusterInfo != nil {
		b.emit(StoreFacts{Facts: acc.pendingClusterInfo})
		acc.pendingClusterInfo = nil
	}
	b.attach(acc)
}
