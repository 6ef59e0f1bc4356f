package link

import (
	"sort"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// bridgeAccount is the bridge's side of one account in one session.
type bridgeAccount struct {
	name             string
	declared         *linkv1.Account
	judged, accepted bool
	// verdict is the last that was sent.
	verdict *linkv1.AccountVerdict
	facts   *linkv1.Facts
	// factBytes is the size of what it has told last.
	factBytes int

	phase phase
	retry retry
	// last is the newest epoch that this agent process was given, epoch the one that is valid now (0: not attached).
	last, epoch uint64
	// anew: the agent has kept nothing of an earlier attach, whatever the database knows of it. It waits for a survey
	// then.
	anew bool

	// next is the number that the next step must have; handled is committed and acknowledged.
	next, handled uint64
	steps         queue[step]
	// writes are open, oldest first.
	writes []openWrite
	// asked is the step whose answer is awaited; nothing behind it is handled before.
	asked step
	// pages compares the snapshot that is being sent.
	pages  *snapshot
	groups map[groupKey]*comparison
	// regroup: the groups in the tables could not be read yet.
	regroup retry
}

// step is one frame that was not handled yet.
type step struct {
	frame *linkv1.InventoryUp
	bytes int
}

type openWrite struct {
	seq  uint64
	done bool
}

func newBridgeAccount(name string, resume *linkv1.Resume) *bridgeAccount {
	return &bridgeAccount{name: name, last: resume.GetEpoch(), anew: resume.GetAnew()}
}

func sortedNames[T any](accounts map[string]T) []string {
	names := make([]string, 0, len(accounts))
	for name := range accounts {
		names = append(names, name)
	}
	sort.Strings(names)
	return names
}

// isAt tells whether the account is attached at an epoch. Frames and answers of any other one say nothing.
func (acc *bridgeAccount) isAt(epoch uint64) bool {
	return acc != nil && acc.phase == attached && acc.epoch == epoch
}

// attach asks for the account's caching, if the agent may have it and has not.
func (b *Bridge) attach(acc *bridgeAccount) {
	if acc.accepted && !b.draining && (acc.phase == waiting || acc.phase == standby) {
		b.becomeAttaching(acc)
	}
}

// becomeAttaching asks the database for the caching. AttachDone has the answer.
func (b *Bridge) becomeAttaching(acc *bridgeAccount) {
	acc.phase = attaching
	b.act(Attach{Account: acc.name, Instance: b.agent.GetInstance(), ResumeEpoch: acc.last})
}

// AttachAgain asks for the caching of an accepted account that this session stands by for, when its holder is gone.
func (b *Bridge) AttachAgain(now time.Time, account string) {
	b.tell(now)
	if acc := b.accounts[account]; acc != nil && acc.phase == standby {
		b.attach(acc)
	}
}

// AttachResult answers an Attach.
type AttachResult struct {
	Account   string
	Epoch     uint64
	Continues bool
	// StandBy is why the agent is not given the account's caching, another live agent has it, say; "": it was given.
	// The agent stands by until AttachAgain.
	StandBy string
	// HeldBy names the agent that has the caching.
	//
	// Deprecated: StandBy says that, and other reasons.
	HeldBy string
	// Err is asked again later.
	Err error
}

// AttachDone answers an Attach.
func (b *Bridge) AttachDone(now time.Time, r AttachResult) {
	b.tell(now)
	acc := b.accounts[r.Account]
	if acc == nil || acc.phase != attaching {
		return
	}
	if r.StandBy == "" && r.HeldBy != "" {
		r.StandBy = "agent " + r.HeldBy + " is caching the account"
	}
	switch {
	case !acc.accepted:
		acc.becomeWaiting()
	case r.Err != nil:
		acc.becomeWaiting()
		acc.retry.failed(b.now, b.cfg.Rand)
	case r.StandBy != "":
		b.becomeStandby(acc, r.StandBy)
	default:
		b.becomeAttached(acc, r)
	}
}

// becomeWaiting is an account whose caching nobody has asked for. If retry is due, the next tick asks.
func (acc *bridgeAccount) becomeWaiting() { acc.phase = waiting }

// becomeStandby tells the agent to keep its records and to send nothing. AttachAgain ends it.
func (b *Bridge) becomeStandby(acc *bridgeAccount, reason string) {
	acc.retry.worked()
	acc.phase, acc.anew = standby, true
	b.send(detachedFrame(acc.name, 0, reason))
	b.act(Note{What: NoteStandby, Account: acc.name, Reason: reason})
}

func detachedFrame(account string, epoch uint64, reason string) *linkv1.SessionDown {
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Detached{Detached: &linkv1.Detached{
		Account: account,
		Epoch:   epoch,
		Reason:  reason,
	}}}
}

// becomeAttached begins an epoch: the agent's steps are numbered from 1 again. If others may have written the rows
// since this agent process did, the agent is told which groups have rows (ReadGroups), and compares them all.
func (b *Bridge) becomeAttached(acc *bridgeAccount, r AttachResult) {
	acc.retry.at = time.Time{}
	acc.phase = attached
	acc.epoch, acc.last = r.Epoch, r.Epoch
	acc.next, acc.handled = 1, 0
	continues := r.Continues && !acc.anew
	acc.anew = false
	b.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{
		Account: acc.name, Epoch: r.Epoch, Continues: continues}}})
	note := Note{What: NoteAttached, Account: acc.name, Epoch: r.Epoch}
	if continues {
		note.What = NoteContinued
	}
	b.act(note)
	if !continues {
		b.act(ReadGroups{Account: acc.name, Epoch: r.Epoch})
	}
}

// detach ends an attach: what was received and not written is dropped, the agent has it still. Open writes end by the
// fence.
func (b *Bridge) detach(acc *bridgeAccount, reason string) {
	was := acc.phase
	acc.becomeWaiting()
	if was != attached {
		return
	}
	for s, ok := acc.steps.pop(); ok; s, ok = acc.steps.pop() {
		b.owed += s.bytes
	}
	b.owed += acc.asked.bytes
	for _, key := range sortedGroups(acc.groups) {
		b.release(acc.groups[key])
	}
	epoch := acc.epoch
	*acc = bridgeAccount{
		name:      acc.name,
		declared:  acc.declared,
		judged:    acc.judged,
		accepted:  acc.accepted,
		verdict:   acc.verdict,
		last:      acc.last,
		retry:     acc.retry,
		factBytes: acc.factBytes,
	}
	b.send(detachedFrame(acc.name, epoch, reason))
	b.act(Note{What: NoteDetached, Account: acc.name, Epoch: epoch, Reason: reason})
	b.grant()
}

func sortedGroups(groups map[groupKey]*comparison) []groupKey {
	keys := make([]groupKey, 0, len(groups))
	for k := range groups {
		keys = append(keys, k)
	}
	sort.Slice(keys, func(i, j int) bool {
		return keys[i].typ < keys[j].typ || keys[i].typ == keys[j].typ && keys[i].rel < keys[j].rel
	})
	return keys
}

// again detaches and attaches later: whatever failed, the agent sends again what is not acknowledged, in order, under a
// new epoch that keeps the leftovers of this one out.
func (b *Bridge) again(acc *bridgeAccount, reason string) {
	b.detach(acc, reason)
	acc.retry.failed(b.now, b.cfg.Rand)
}

// Fenced tells that somebody found the account's fence to be another one than that of epoch: it is attached again.
func (b *Bridge) Fenced(now time.Time, account string, epoch uint64) {
	b.tell(now)
	if acc := b.accounts[account]; acc.isAt(epoch) {
		b.again(acc, whyAgain("fence check", true, nil))
	}
}

func (b *Bridge) tickAccounts() {
	for _, acc := range b.order {
		if acc.phase == waiting && acc.retry.due(b.now) {
			b.attach(acc)
		}
		if acc.phase == attached && acc.regroup.due(b.now) {
			acc.regroup.at = b.now.Add(time.Hour)
			b.act(ReadGroups{Account: acc.name, Epoch: acc.epoch})
		}
		if b.resyncs > 0 {
			b.expirePermits(acc)
		}
	}
	b.givePermits()
}

// GroupsResult answers a ReadGroups.
type GroupsResult struct {
	Account string
	Epoch   uint64
	Groups  []*linkv1.Group
	Err     error
}

// GroupsDone answers a ReadGroups.
func (b *Bridge) GroupsDone(now time.Time, r GroupsResult) {
	b.tell(now)
	acc := b.accounts[r.Account]
	if !acc.isAt(r.Epoch) {
		return
	}
	if r.Err != nil {
		acc.regroup.failed(b.now, b.cfg.Rand)
		return
	}
	acc.regroup.worked()
	b.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Survey{Survey: &linkv1.Survey{
		Account: acc.name,
		Epoch:   acc.epoch,
		Groups:  r.Groups,
	}}})
}
