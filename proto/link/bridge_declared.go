package link

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// declare takes the agent's list of accounts. Those that are not in it any more leave the session; only removed ones
// leave Clouddriver.
func (b *Bridge) declare(accounts []*linkv1.Account, removed []string) {
	if len(accounts) > b.cfg.Accounts || len(b.removed)+len(removed) > b.cfg.Accounts {
		b.broken(fmt.Sprintf("the agent declared more than %d accounts", b.cfg.Accounts))
		return
	}
	for _, name := range removed {
		if len(name) > maximumName {
			b.broken(fmt.Sprintf("the agent removed an account with a name of %d bytes (limit %d)", len(name),
				maximumName))
			return
		}
	}
	b.undeclared = false
	before := b.accounts
	b.accounts = make(map[string]*bridgeAccount, len(accounts))
	b.order = b.order[:0]
	for _, declared := range accounts {
		name := declared.GetName()
		if size := proto.Size(declared); len(name) > maximumName || size > maximumAccount {
			b.broken(fmt.Sprintf(
				"the agent declared an account of %d bytes with a name of %d bytes (the limits are %d and %d)", size,
				len(name), maximumAccount, maximumName))
			return
		}
		if name == "" || b.accounts[name] != nil {
			b.broken(fmt.Sprintf("the agent declared account %q with an empty or duplicate name", name))
			return
		}
		acc := before[name]
		if acc == nil {
			acc = newBridgeAccount(name, b.resumes[name])
		}
		delete(before, name)
		// A name that comes back is not removed any more.
		b.removed = without(b.removed, name)
		acc.declared = declared
		b.accounts[name] = acc
		b.order = append(b.order, acc)
	}
	for _, name := range sortedNames(before) {
		b.withdraw(before[name], "the agent no longer declares the account")
	}
	b.removed = append(b.removed, removed...)
	b.askRegistry()
}

// withdraw is the end of an account in this session.
func (b *Bridge) withdraw(acc *bridgeAccount, reason string) {
	b.facts -= acc.factBytes
	acc.factBytes = 0
	b.detach(acc, reason)
	if len(b.resumes) < 2*b.cfg.Accounts {
		// If it comes back, it does so with other records, and no epoch may come up again for this process.
		b.resumes[acc.name] = &linkv1.Resume{Account: acc.name, Epoch: acc.last, Anew: true}
	}
	if acc.accepted {
		acc.accepted = false
		b.act(Note{What: NoteWithdrawn, Account: acc.name})
	}
}

// Removed says that an account was taken out of Clouddriver, by another agent or a person. This session does not serve
// it any more, although its agent declares it: asked once more, the registry would take it in again. The agent brings
// it back when it declares its accounts again.
func (b *Bridge) Removed(now time.Time, account string) {
	b.tell(now)
	acc := b.accounts[account]
	if b.ended || acc == nil {
		return
	}
	delete(b.accounts, account)
	kept := b.order[:0]
	for _, other := range b.order {
		if other != acc {
			kept = append(kept, other)
		}
	}
	b.order = kept
	b.withdraw(acc, "the account was removed")
}

// askRegistry has at most one question open. What changes meanwhile is asked after the answer, in one more question.
func (b *Bridge) askRegistry() {
	if b.declaring {
		b.redeclare = true
		return
	}
	list := make([]*linkv1.Account, len(b.order))
	for i, acc := range b.order {
		list[i] = acc.declared
	}
	b.declaring, b.redeclare = true, false
	b.act(Declare{Agent: b.agent, Accounts: list, Removed: append([]string(nil), b.removed...)})
}

// Reconsider asks the registry about all accounts once more: what it says of one of them may have changed.
func (b *Bridge) Reconsider(now time.Time) {
	b.tell(now)
	if !b.ended && b.agent != nil && !b.undeclared {
		b.askRegistry()
	}
}

// DeclareDone answers a Declare, with one verdict for each of its accounts and removed names; err: the registry cannot
// answer for all now, and is asked again later. What it did decide holds.
func (b *Bridge) DeclareDone(now time.Time, verdicts []*linkv1.AccountVerdict, err error) {
	b.tell(now)
	if b.ended || !b.declaring {
		return
	}
	b.declaring = false
	for _, v := range verdicts {
		b.verdict(v)
	}
	if err != nil {
		b.retry.failed(b.now, b.cfg.Rand)
		return
	}
	b.retry.worked()
	if b.redeclare {
		b.askRegistry()
	}
}

// verdict takes the registry's answer about one account. The agent hears of it only if it says something new.
func (b *Bridge) verdict(v *linkv1.AccountVerdict) {
	frame := &linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: v}}
	if v.GetRemoved() {
		n := len(b.removed)
		if b.removed = without(b.removed, v.GetAccount()); len(b.removed) < n {
			b.send(frame)
		}
		return
	}
	acc := b.accounts[v.GetAccount()]
	if acc == nil {
		return // the agent has withdrawn it since it was asked about
	}
	if acc.judged && acc.accepted == v.GetAccepted() {
		if acc.accepted && !(proto.Equal(acc.verdict.GetCache(), v.GetCache()) &&
			proto.Equal(acc.verdict.GetSettings(), v.GetSettings())) {
			acc.verdict = v // only what the bridge's configuration says is another
			b.send(frame)
		}
		return
	}
	acc.judged, acc.verdict = true, v
	b.send(frame)
	if !v.GetAccepted() {
		b.detach(acc, v.GetReason())
		acc.anew = true // the agent keeps nothing for an account that it may not serve
		if acc.accepted {
			b.act(Note{What: NoteWithdrawn, Account: acc.name})
		}
		acc.accepted = false
		b.act(Note{What: NoteRefused, Account: acc.name, Reason: v.GetReason()})
		return
	}
	acc.accepted = true
	b.act(Note{What: NoteAccepted, Account: acc.name})
	if acc.facts != nil {
		b.act(StoreFacts{Facts: acc.facts})
		acc.facts = nil
	}
	b.attach(acc)
}
