package link

import (
	"sort"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// bridgeAccount is the bridge's side of one account in one session.
type bridgeAccount struct {
	name                 string
	declaration          *linkv1.Account
	hasVerdict, accepted bool
	// verdict is the last that was sent.
	verdict      *linkv1.AccountVerdict
	pendingFacts *linkv1.Facts
	// factBytes is the size of what it has told last.
	factBytes int

	phase       attachPhase
	attachRetry retryTimer
	// last is the newest epoch that this agent process was given, epoch the one that is valid now (0: not attached).
	lastEpoch, epoch uint64
	// anew: the agent has kept nothing of an earlier attach, whatever the database knows of it. It waits for a survey
	// then.
	needsFreshAttach bool

	// next is the number that the next step must have; handled is committed and acknowledged.
	nextSeq, ackedSeq uint64
	steps             queue[inventoryStep]
	// writes are open, oldest first.
	writes []pendingWrite
	// asked is the step whose answer is awaited; nothing behind it is handled before.
	blockingStep inventoryStep
	// pages compares the snapshot that is being sent.
	snapshot *snapshot
	groups   map[groupKey]*comparison
	// regroup: the groups in the tables could not be read yet.
	surveyRetry retryTimer
}

// step is one frame that was not handled yet.
type inventoryStep struct {
	frame *linkv1.InventoryUp
	bytes int
}

type pendingWrite struct {
	seq  uint64
	done bool
}

func newBridgeAccount(name string, resume *linkv1.Resume) *bridgeAccount {
	return &bridgeAccount{name: name, lastEpoch: resume.GetEpoch(), needsFreshAttach: resume.GetAnew()}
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
func (acc *bridgeAccount) isAttachedAt(epoch uint64) bool {
	return acc != nil && acc.phase == phaseAttached && acc.epoch == epoch
}

// attach asks for the account's caching, if the agent may have it and has not.
func (b *Bridge) attach(acc *bridgeAccount) {
	if acc.accepted && !b.draining && (acc.phase == phaseWaiting || acc.phase == phaseStandby) {
		b.becomeAttaching(acc)
	}
}

// becomeAttaching asks the database for the caching. AttachDone has the answer.
func (b *Bridge) becomeAttaching(acc *bridgeAccount) {
	acc.phase = phaseAttaching
	b.emit(Attach{Account: acc.name, Instance: b.agent.GetInstance(), ResumeEpoch: acc.lastEpoch})
}

// AttachAgain asks for the caching of an accepted account that this session stands by for, when its holder is gone.
func (b *Bridge) AttachAgain(now time.Time, account string) {
	b.advanceClock(now)
	if acc := b.accounts[account]; acc != nil && acc.phase == phaseStandby {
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
	b.advanceClock(now)
	acc := b.accounts[r.Account]
	if acc == nil || acc.phase != phaseAttaching {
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
		acc.attachRetry.recordFailure(b.now, b.cfg.Rand)
	case r.StandBy != "":
		b.becomeStandby(acc, r.StandBy)
	default:
		b.becomeAttached(acc, r)
	}
}

// becomeWaiting is an account whose caching nobody has asked for. If retry is due, the next tick asks.
func (acc *bridgeAccount) becomeWaiting() { acc.phase = phaseWaiting }

// becomeStandby tells the agent to keep its records and to send nothing. AttachAgain ends it.
func (b *Bridge) becomeStandby(acc *bridgeAccount, reason string) {
	acc.attachRetry.reset()
	acc.phase, acc.needsFreshAttach = phaseStandby, true
	b.sendSession(detachedFrame(acc.name, 0, reason))
	b.emit(Note{What: NoteStandby, Account: acc.name, Reason: reason})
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
	acc.attachRetry.nextAttempt = time.Time{}
	acc.phase = phaseAttached
	acc.epoch, acc.lastEpoch = r.Epoch, r.Epoch
	acc.nextSeq, acc.ackedSeq = 1, 0
	continues := r.Continues && !acc.needsFreshAttach
	acc.needsFreshAttach = false
	b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{
		Account: acc.name, Epoch: r.Epoch, Continues: continues}}})
	note := Note{What: NoteAttached, Account: acc.name, Epoch: r.Epoch}
	if continues {
		note.What = NoteContinued
	}
	b.emit(note)
	if !continues {
		b.emit(ReadGroups{Account: acc.name, Epoch: r.Epoch})
	}
}

// detach ends an attach: what was received and not written is dropped, the agent has it still. Open writes end by the
// fence.
func (b *Bridge) detach(acc *bridgeAccount, reason string) {
	previousPhase := acc.phase
	acc.becomeWaiting()
	if previousPhase != phaseAttached {
		return
	}
	for s, ok := acc.steps.pop(); ok; s, ok = acc.steps.pop() {
		b.creditOwed += s.bytes
	}
	b.creditOwed += acc.blockingStep.bytes
	for _, key := range sortedGroups(acc.groups) {
		b.releasePermit(acc.groups[key])
	}
	epoch := acc.epoch
	*acc = bridgeAccount{
		name:        acc.name,
		declaration: acc.declaration,
		hasVerdict:  acc.hasVerdict,
		accepted:    acc.accepted,
		verdict:     acc.verdict,
		lastEpoch:   acc.lastEpoch,
		attachRetry: acc.attachRetry,
		factBytes:   acc.factBytes,
	}
	b.sendSession(detachedFrame(acc.name, epoch, reason))
	b.emit(Note{What: NoteDetached, Account: acc.name, Epoch: epoch, Reason: reason})
	b.grantCredit()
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
func (b *Bridge) detachAndRetry(acc *bridgeAccount, reason string) {
	b.detach(acc, reason)
	acc.attachRetry.recordFailure(b.now, b.cfg.Rand)
}

// Fenced tells that somebody found the account's fence to be another one than that of epoch: it is attached again.
func (b *Bridge) Fenced(now time.Time, account string, epoch uint64) {
	b.advanceClock(now)
	if acc := b.accounts[account]; acc.isAttachedAt(epoch) {
		b.detachAndRetry(acc, detachReason("fence check", true, nil))
	}
}

func (b *Bridge) tickAccounts() {
	for _, acc := range b.accountList {
		if acc.phase == phaseWaiting && acc.attachRetry.isDue(b.now) {
			b.attach(acc)
		}
		if acc.phase == phaseAttached && acc.surveyRetry.isDue(b.now) {
			acc.surveyRetry.nextAttempt = b.now.Add(time.Hour)
			b.emit(ReadGroups{Account: acc.name, Epoch: acc.epoch})
		}
		if b.activeResyncs > 0 {
			b.expirePermits(acc)
		}
	}
	b.grantPermits()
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
	b.advanceClock(now)
	acc := b.accounts[r.Account]
	if !acc.isAttachedAt(r.Epoch) {
		return
	}
	if r.Err != nil {
		acc.surveyRetry.recordFailure(b.now, b.cfg.Rand)
		return
	}
	acc.surveyRetry.reset()
	b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Survey{Survey: &linkv1.Survey{
		Account: acc.name,
		Epoch:   acc.epoch,
		Groups:  r.Groups,
	}}})
}
