package link

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// declare takes the agent's list of accounts. Those that are not in it any more leave the session; only removed ones
// leave Clouddriver.
func (b *Bridge) handleDeclaration(accounts []*linkv1.Account, removed []string) {
	if len(accounts) > b.cfg.Accounts || len(b.pendingRemovals)+len(removed) > b.cfg.Accounts {
		b.protocolError(fmt.Sprintf("the agent declared more than %d accounts", b.cfg.Accounts))
		return
	}
	for _, name := range removed {
		if len(name) > maxNameBytes {
			b.protocolError(fmt.Sprintf("the agent removed an account with a name of %d bytes (limit %d)", len(name),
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
			b.protocolError(fmt.Sprintf(
				"the agent declared an account of %d bytes with a name of %d bytes (the limits are %d and %d)", size,
				len(name), maxDeclarationBytes, maxNameBytes))
			return
		}
		if name == "" || b.accounts[name] != nil {
			b.protocolError(fmt.Sprintf("the agent declared account %q with an empty or duplicate name", name))
			return
		}
		acc := previous[name]
		if acc == nil {
			acc = newBridgeAccount(name, b.resumes[name])
		}
		delete(previous, name)
		// A name that comes back is not removed any more.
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

// withdraw is the end of an account in this session.
func (b *Bridge) removeAccount(acc *bridgeAccount, reason string) {
	b.factBytes -= acc.factBytes
	acc.factBytes = 0
	b.detach(acc, reason)
	if len(b.resumes) < 2*b.cfg.Accounts {
		// If it comes back, it does so with other records, and no epoch may come up again for this process.
		b.resumes[acc.name] = &linkv1.Resume{Account: acc.name, Epoch: acc.lastEpoch, Anew: true}
	}
	if acc.accepted {
		acc.accepted = false
		b.emit(Note{What: NoteWithdrawn, Account: acc.name})
	}
}

// Removed says that an account was taken out of Clouddriver, by another agent or a person. This session does not serve
// it any more, although its agent declares it: asked once more, the registry would take it in again. The agent brings
// it back when it declares its accounts again.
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

// askRegistry has at most one question open. What changes meanwhile is asked after the answer, in one more question.
func (b *Bridge) emitDeclare() {
	if b.declaring {
		b.redeclare = true
		return
	}
	list := make([]*linkv1.Account, len(b.accountList))
	for i, acc := range b.accountList {
		list[i] = acc.declaration
	}
	b.declaring, b.redeclare = true, false
	b.emit(Declare{Agent: b.agent, Accounts: list, Removed: append([]string(nil), b.pendingRemovals...)})
}

// Reconsider asks the registry about all accounts once more: what it says of one of them may have changed.
func (b *Bridge) Reconsider(now time.Time) {
	b.advanceClock(now)
	if !b.ended && b.agent != nil && !b.awaitingAccounts {
		b.emitDeclare()
	}
}

// DeclareDone answers a Declare, with one verdict for each of its accounts and removed names; err: the registry cannot
// answer for all now, and is asked again later. What it did decide holds.
func (b *Bridge) DeclareDone(now time.Time, verdicts []*linkv1.AccountVerdict, err error) {
	b.advanceClock(now)
	if b.ended || !b.declaring {
		return
	}
	b.declaring = false
	for _, v := range verdicts {
		b.applyVerdict(v)
	}
	if err != nil {
		b.declareRetry.recordFailure(b.now, b.cfg.Rand)
		return
	}
	b.declareRetry.reset()
	if b.redeclare {
		b.emitDeclare()
	}
}

// verdict takes the registry's answer about one account. The agent hears of it only if it says something new.
func (b *Bridge) applyVerdict(v *linkv1.AccountVerdict) {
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
		return // the agent has withdrawn it since it was asked about
	}
	if acc.hasVerdict && acc.accepted == v.GetAccepted() {
		if acc.accepted && !(proto.Equal(acc.verdict.GetCache(), v.GetCache()) &&
			proto.Equal(acc.verdict.GetSettings(), v.GetSettings())) {
			acc.verdict = v // only what the bridge's configuration says is another
			b.sendSession(frame)
		}
		return
	}
	acc.hasVerdict, acc.verdict = true, v
	b.sendSession(frame)
	if !v.GetAccepted() {
		b.detach(acc, v.GetReason())
		acc.needsFreshAttach = true // the agent keeps nothing for an account that it may not serve
		if acc.accepted {
			b.emit(Note{What: NoteWithdrawn, Account: acc.name})
		}
		acc.accepted = false
		b.emit(Note{What: NoteRefused, Account: acc.name, Reason: v.GetReason()})
		return
	}
	acc.accepted = true
	b.emit(Note{What: NoteAccepted, Account: acc.name})
	if acc.pendingFacts != nil {
		b.emit(StoreFacts{Facts: acc.pendingFacts})
		acc.pendingFacts = nil
	}
	b.attach(acc)
}
