package link

import (
	"sort"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// bridgeAccount is the bridge's side of one account in one session.
type bridgeAccount struct {
	name                  string
	declaration           *linkv1.Account
	hasDecision, accepted bool
	// lastDecision is the registry's last decision to accept or reject the account, as sent to the agent.
	lastDecision       *linkv1.AccountVerdict
	pendingClusterInfo *linkv1.Facts
	// clusterInfoBytes is the size of the account's latest cluster information.
	clusterInfoBytes int

	phase            attachPhase
	attachRetryTimer retryTimer
	// lastEpoch is the newest epoch given to this agent process. epoch is the current epoch, or 0 if the account is not
	// attached.
	lastEpoch, epoch uint64
	// needsFullAttach is true if the agent has no state from an earlier attach. The next attach then starts a full
	// comparison, even if the fence is unchanged, and the agent waits for the list of stored row groups.
	needsFullAttach bool

	// nextSeq is the sequence number expected in the next inventory frame. ackedSeq is the sequence number of the last
	// frame that was committed and acknowledged.
	nextSeq, ackedSeq uint64
	queuedSteps       queue[inventoryStep]
	// pendingWrites holds the writes in progress, oldest first.
	pendingWrites []pendingWrite
	lastWriteAt   time.Time
	// blockingStep is the inventory frame that is waiting for a database result. Later frames are not processed until
	// that result arrives.
	blockingStep inventoryStep
	// snapshot is the state of the snapshot that the agent is sending, if any.
	snapshot    *snapshotDiff
	comparisons comparisonTable
	// readGroupsRetryTimer schedules the retry of a failed ReadGroups action.
	readGroupsRetryTimer retryTimer
}

// inventoryStep is an inventory frame that has not been processed yet.
type inventoryStep struct {
	frame *linkv1.InventoryUp
	bytes int
}

type pendingWrite struct {
	seq  uint64
	done bool
}

func newBridgeAccount(name string, resume *linkv1.Resume) *bridgeAccount {
	return &bridgeAccount{name: name, lastEpoch: resume.GetEpoch(), needsFullAttach: resume.GetAnew()}
}

func sortedNames[T any](accounts map[string]T) []string {
	names := make([]string, 0, len(accounts))
	for name := range accounts {
		names = append(names, name)
	}
	sort.Strings(names)
	return names
}

// isAttachedAt reports whether the account is attached at epoch. Frames and results with any other epoch must be
// ignored.
func (acc *bridgeAccount) isAttachedAt(epoch uint64) bool {
	return acc != nil && acc.phase == phaseAttached && acc.epoch == epoch
}

// attach starts attaching an account that is accepted and not yet attached, unless the session is draining.
func (b *Bridge) attach(acc *bridgeAccount) {
	if b.runningAttaches[acc.name] {
		return // AttachDone calls attach again.
	}
	if acc.accepted && !b.draining && (acc.phase == phaseWaitingForAttach || acc.phase == phaseStandby) {
		b.markAttaching(acc)
	}
}

// markAttaching emits Attach. The result arrives in AttachDone.
func (b *Bridge) markAttaching(acc *bridgeAccount) {
	acc.phase = phaseAttaching
	if b.runningAttaches == nil {
		b.runningAttaches = map[string]bool{}
	}
	b.runningAttaches[acc.name] = true
	b.emit(Attach{Account: acc.name, Instance: b.agent.GetInstance(), ResumeEpoch: acc.lastEpoch})
}

// AttachAgain retries attaching an accepted account that is on standby in this session. Call it when the agent that
// cached the account is gone.
func (b *Bridge) AttachAgain(now time.Time, account string) {
	b.advanceClock(now)
	if acc := b.accounts[account]; acc != nil && acc.phase == phaseStandby {
		b.attach(acc)
	}
}

// AttachResult is the result of an Attach action.
type AttachResult struct {
	Account   string
	Epoch     uint64
	Continues bool
	// StandBy is the reason why the account was not attached, for example because another connected agent caches it. It
	// is empty on success. The agent stays on standby until AttachAgain is called.
	StandBy string
	// Err is set if the attach failed. The Bridge then retries the attach with backoff.
	Err error
}

// AttachDone completes an Attach action.
func (b *Bridge) AttachDone(now time.Time, r AttachResult) {
	b.advanceClock(now)
	wasRunning := b.runningAttaches[r.Account]
	delete(b.runningAttaches, r.Account)
	acc := b.accounts[r.Account]
	if acc == nil || !wasRunning {
		return
	}
	if acc.phase != phaseAttaching {
		b.attach(acc) // The account was withdrawn or rejected in the meantime, and may be accepted again.
		return
	}
	switch {
	case !acc.accepted:
		acc.markWaitingForAttach()
	case r.Err != nil:
		acc.markWaitingForAttach()
		acc.attachRetryTimer.recordFailure(b.now, b.cfg.Rand)
	case r.StandBy != "":
		b.markStandby(acc, r.StandBy)
	default:
		b.markAttached(acc, r)
	}
}

// markWaitingForAttach marks the account as not attached. A later tick attaches it once attachRetryTimer is due.
func (acc *bridgeAccount) markWaitingForAttach() { acc.phase = phaseWaitingForAttach }

// markStandby puts the account on standby until AttachAgain is called. The agent keeps watching the cluster but sends
// no changes.
func (b *Bridge) markStandby(acc *bridgeAccount, reason string) {
	acc.attachRetryTimer.reset()
	acc.phase, acc.needsFullAttach = phaseStandby, true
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

// markAttached starts a new epoch, in which the agent's inventory frames are numbered from 1. If another process may
// have written rows in the meantime, the bridge lists the stored row groups (ReadGroups) and the agent compares every
// group.
func (b *Bridge) markAttached(acc *bridgeAccount, r AttachResult) {
	acc.attachRetryTimer.nextAttempt = time.Time{}
	acc.phase = phaseAttached
	acc.epoch, acc.lastEpoch = r.Epoch, r.Epoch
	acc.nextSeq, acc.ackedSeq = 1, 0
	continues := r.Continues && !acc.needsFullAttach
	acc.needsFullAttach = false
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

// detach stops caching an account in this session. It drops the frames that were received but not written, because the
// agent resends their changes after the next attach. Writes that are still in progress fail once the fence has a new
// epoch.
func (b *Bridge) detach(acc *bridgeAccount, reason string) {
	previousPhase := acc.phase
	acc.markWaitingForAttach()
	if previousPhase != phaseAttached {
		return
	}
	for s, ok := acc.queuedSteps.pop(); ok; s, ok = acc.queuedSteps.pop() {
		b.creditToReturn += s.bytes
	}
	b.creditToReturn += acc.blockingStep.bytes
	for _, key := range acc.comparisons.keys() {
		b.releaseResyncSlot(acc.comparisons.find(key))
	}
	epoch := acc.epoch
	*acc = bridgeAccount{
		name:             acc.name,
		declaration:      acc.declaration,
		hasDecision:      acc.hasDecision,
		accepted:         acc.accepted,
		lastDecision:     acc.lastDecision,
		lastEpoch:        acc.lastEpoch,
		attachRetryTimer: acc.attachRetryTimer,
		clusterInfoBytes: acc.clusterInfoBytes,
	}
	b.sendSession(detachedFrame(acc.name, epoch, reason))
	b.emit(Note{What: NoteDetached, Account: acc.name, Epoch: epoch, Reason: reason})
	b.grantCredit()
}

// detachAndRetry recovers from any failure by detaching the account and attaching it again after a backoff. The agent
// then resends its unacknowledged changes in order, and the new epoch fences out any remaining writes.
func (b *Bridge) detachAndRetry(acc *bridgeAccount, reason string) {
	b.detach(acc, reason)
	acc.attachRetryTimer.recordFailure(b.now, b.cfg.Rand)
}

// Fenced records that the account's fence in the database no longer holds epoch, so writes at that epoch would fail.
// The account is detached and attached again.
func (b *Bridge) Fenced(now time.Time, account string, epoch uint64) {
	b.advanceClock(now)
	if acc := b.accounts[account]; acc.isAttachedAt(epoch) {
		b.detachAndRetry(acc, detachReason("fence check", true, nil))
	}
}

// isRetrying reports whether tickAccounts may have to repeat an action for the account.
func (acc *bridgeAccount) isRetrying() bool {
	if acc.phase == phaseWaitingForAttach {
		return acc.attachRetryTimer.isSet()
	}
	return acc.readGroupsRetryTimer.isSet()
}

func (b *Bridge) tickAccounts() {
	for _, acc := range b.accountList {
		if acc.phase == phaseWaitingForAttach && acc.attachRetryTimer.isDue(b.now) {
			b.attach(acc)
		}
		if acc.phase == phaseAttached && acc.readGroupsRetryTimer.isDue(b.now) {
			acc.readGroupsRetryTimer.nextAttempt = b.now.Add(time.Hour)
			b.emit(ReadGroups{Account: acc.name, Epoch: acc.epoch})
		}
		if b.activeResyncs > 0 {
			b.expireResyncSlots(acc)
		}
	}
	b.grantResyncSlots()
}

// GroupsResult is the result of a ReadGroups action.
type GroupsResult struct {
	Account string
	Epoch   uint64
	Groups  []*linkv1.Group
	Err     error
}

// GroupsDone completes a ReadGroups action.
func (b *Bridge) GroupsDone(now time.Time, r GroupsResult) {
	b.advanceClock(now)
	acc := b.accounts[r.Account]
	if !acc.isAttachedAt(r.Epoch) {
		return
	}
	if r.Err != nil {
		acc.readGroupsRetryTimer.recordFailure(b.now, b.cfg.Rand)
		return
	}
	acc.readGroupsRetryTimer.reset()
	b.sendSession(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Survey{Survey: &linkv1.Survey{
		Account: acc.name,
		Epoch:   acc.epoch,
		Groups:  r.Groups,
	}}})
}
