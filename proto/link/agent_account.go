package link

import (
	"fmt"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// phase is what a session has of an account's caching. Both ends use it.
//
//	waiting → attached → waiting …       (detached: the next attach may continue)
//	waiting → standby → attached …       (another agent has it, or had it)
//
// The bridge's end is attaching between waiting, or standby, and the database's answer. Each arrow is a method whose
// name begins with become, and nothing else sets a phase.
type attachPhase int

const (
	// waiting: no bridge has given the account to this agent in this session; its outbox fills and then holds the
	// watch.
	phaseWaiting attachPhase = iota
	// attached: a bridge takes its inventory.
	phaseAttached
	// standby: another agent has its caching, or the bridge refused it. The records go on, the outbox stays empty.
	phaseStandby
	// attaching: the bridge has asked the database for the caching.
	phaseAttaching
)

// maximumGroups bounds the groups of one account: its kinds, and the pairs of them that have links.
const maxGroups = 4096

// agentAccount is the agent's side of one account.
type agentAccount struct {
	name string
	// logical are the types that AgentConfig.Logical names; native is AgentConfig.Native.
	logicalTypes map[string]bool
	isNative     func(typ string) bool
	declaration  *linkv1.Account
	records      Records
	// beyond is why the account is not declared although the agent has it; "": it is.
	excludedReason string
	facts          *linkv1.Facts
	factsDue       bool
	// comparedDue: the bridge has to be told what it does not know of former comparisons. agreed are groups that needed
	// none.
	comparedDue bool
	emptyGroups []*linkv1.Group

	phase attachPhase
	// epoch is the last one that this process was given. kept: the outbox holds everything since that was not
	// acknowledged, so that the next attach may continue.
	epoch     uint64
	canResume bool
	// newest is the last one of this session: an older frame changes nothing.
	sessionEpoch uint64
	seq          uint64
	outbox       outbox
	// since is the last attach that did not continue: until then another process may have written the rows.
	freshAttachAt time.Time

	// surveyed: the bridge has named all groups that have rows in the tables.
	surveyReceived bool
	// policy waits for the survey until policyAt: what is listed before cannot be sent at once. begun: the account's
	// first one was handed out.
	pendingPolicy  *linkv1.CachePolicy
	surveyDeadline time.Time
	policyEmitted  bool
	// telling: logical types are told although they are not complete, which begins at tellAt.
	sendPartialLogical bool
	logicalDeadline    time.Time

	liveTypes, droppedTypes map[string]bool
	// watches is the account's complete list of types; nil while it is not known.
	watchedTypes map[string]bool

	groups    map[groupKey]*group
	groupList []*group
	// unequal groups wait to be compared item by item; paging is the one whose pages are being sent; wants counts
	// wanted items, and wished tells that there were some since all was forgotten that remembers them.
	resyncQueue     []*group
	pagingGroup     *group
	lastSentPage    bool
	wantedCount     int
	wantedAllocated bool
	fetchingGroup   *group

	queued bool
}

func newAgentAccount(records Records, cfg *AgentConfig) *agentAccount {
	types := make(map[string]bool, len(cfg.Logical))
	for _, typ := range cfg.Logical {
		types[typ] = true
	}
	return &agentAccount{
		records:      records,
		logicalTypes: types,
		isNative:     cfg.Native,
		outbox:       outbox{maxSetBytes: maxChangeSetBytes},
		liveTypes:    make(map[string]bool),
		droppedTypes: make(map[string]bool),
		groups:       make(map[groupKey]*group),
	}
}

// leave is the end of the account at this agent.
func (acc *agentAccount) remove(a *Agent) {
	acc.clearOutbox(a)
	if _, known := a.previousEpochs[acc.name]; acc.epoch > 0 && (known || len(a.previousEpochs) < maxPreviousEpochs) {
		a.previousEpochs[acc.name] = acc.epoch
	}
}

// maximumFormer is how many accounts that left an agent remembers, and names in each Hello. A bridge reads no more.
const maxPreviousEpochs = 10_000

// forget takes the account's outbox out of the agent's sum.
func (acc *agentAccount) clearOutbox(a *Agent) {
	a.outboxBytes -= acc.outbox.bytes
	acc.outbox.reset()
}

// group finds or makes a group.
func (acc *agentAccount) ensureGroup(key groupKey) *group {
	g := acc.groups[key]
	if g == nil {
		g = &group{key: key, message: key.message(), catchUpTo: acc.freshAttachAt}
		acc.groups[key] = g
		acc.groupList = append(acc.groupList, g)
	}
	return g
}

// isLive tells whether the records of a group are a complete snapshot. Types that are not watched have a complete one:
// nothing.
func (acc *agentAccount) isLive(g *group) bool {
	if g.key.rel == "" {
		return acc.isComplete(g.key.typ)
	}
	return (acc.linksDependOnlyOn(g.key.typ, g.key.rel) || acc.isComplete(g.key.typ)) &&
		(acc.linksDependOnlyOn(g.key.rel, g.key.typ) || acc.isComplete(g.key.rel))
}

// follows tells whether the links between a logical type and a kind follow from the objects of the kind alone. Those of
// a custom kind need an application that objects of other kinds make exist.
func (acc *agentAccount) linksDependOnlyOn(logical, kind string) bool {
	return acc.logicalTypes[logical] && !acc.logicalTypes[kind] && acc.isNative(kind)
}

func (acc *agentAccount) isComplete(typ string) bool {
	return acc.liveTypes[typ] || acc.droppedTypes[typ] || acc.watchedTypes != nil && !acc.watchedTypes[typ]
}

// put adds a change set to the outbox, without what a comparison will tell anyway: everything while nothing can
// continue, and groups whose first list is under way and that have rows in the tables. A restart with nothing changed
// therefore sends nothing but digests, and what the tables have nothing of is listed once.
func (acc *agentAccount) put(a *Agent, changes []*linkv1.Change, readAt time.Time) {
	filtered := changes
	for i, c := range changes {
		key, ok := itemOf(c)
		keep := ok && acc.prepareChange(a, key)
		switch {
		case keep && len(filtered) < len(changes):
			filtered = append(filtered, c)
		case !keep && len(filtered) == len(changes):
			filtered = append(make([]*linkv1.Change, 0, len(changes)-1), changes[:i]...)
		}
	}
	if len(filtered) == 0 {
		return
	}
	before := acc.outbox.bytes
	acc.outbox.put(filtered, readAt, func(key itemKey) *group { return acc.groups[key.group()] })
	a.outboxBytes += acc.outbox.bytes - before
	a.scheduleSend(acc)
}

// keeps tells whether a change has to be told, and forgets what is known of the item's former state.
func (acc *agentAccount) prepareChange(a *Agent, key itemKey) bool {
	g := acc.ensureGroup(key.group())
	g.clearItemState(acc, key)
	if acc.phase != phaseAttached && !acc.canResume {
		return false
	}
	if g.stage == stageUnknown {
		if !acc.isLive(g) {
			return acc.surveyReceived && !g.mayHaveRows || acc.sendPartialLogical && acc.isLogical(g)
		}
		// New since its types became complete: all of it comes through the outbox. It is compared at its first check.
		g.becomeInSync(a)
	}
	return true
}

// isLogical tells whether a group is complete only when every kind is: rows of logical types, and links that do not
// follow from one kind alone.
func (acc *agentAccount) isLogical(g *group) bool {
	if g.key.rel == "" {
		return acc.logicalTypes[g.key.typ]
	}
	return (acc.logicalTypes[g.key.typ] || acc.logicalTypes[g.key.rel]) &&
		!acc.linksDependOnlyOn(g.key.typ, g.key.rel) && !acc.linksDependOnlyOn(g.key.rel, g.key.typ)
}

// tellLate begins to tell of logical types that are not complete, when no further kind has become so for a while. To
// tell what the tables have mostly would cost a restart more than all of its digests.
func (acc *agentAccount) checkLogicalDeadline(a *Agent) {
	if acc.phase == phaseAttached && !a.now.Before(acc.logicalDeadline) {
		acc.sendPartialLogical = true
		acc.resendPartialLogical(a)
	}
}

// tellLogical sends what the records know of logical types that are not complete, each time when they would be compared
// if they were: somebody may have deleted rows, and no comparison will find out soon.
func (acc *agentAccount) resendPartialLogical(a *Agent) {
	for _, g := range acc.groupList {
		if g.stage != stageUnknown && g.stage != stageDue || a.now.Before(g.nextCheckAt) || !acc.isLogical(g) ||
			acc.isLive(g) {
			continue
		}
		g.nextCheckAt = g.nextCheckTime(a)
		for after := ""; ; {
			page := acc.records.Page(g.message, after, a.cfg.PageEntries)
			for _, e := range page {
				after = e.GetKey()
				if _, rejected := g.rejected[after]; !rejected {
					acc.addWanted(g, after)
				}
			}
			if len(page) < a.cfg.PageEntries {
				break
			}
		}
	}
	a.processWanted(acc)
}

func (acc *agentAccount) setWatches(a *Agent, types []string) {
	acc.watchedTypes = make(map[string]bool, len(types))
	for _, t := range types {
		acc.watchedTypes[t] = true
	}
	acc.scheduleLiveGroups(a)
}

func (acc *agentAccount) setLive(a *Agent, typ string) {
	if !acc.liveTypes[typ] {
		acc.logicalDeadline = a.now.Add(a.cfg.LogicalWait)
	}
	acc.liveTypes[typ] = true
	delete(acc.droppedTypes, typ)
	acc.ensureGroup(groupKey{typ: typ})
	acc.scheduleLiveGroups(a)
}

// setNotLive stops comparisons of what is listed again: an incomplete listing would have rows swept.
func (acc *agentAccount) setNotLive(a *Agent, typ string) {
	if acc.liveTypes[typ] {
		acc.logicalDeadline = a.now.Add(a.cfg.LogicalWait) // a listing takes a moment
	}
	delete(acc.liveTypes, typ)
	// It is being listed again. Until that is done there may be something of it.
	delete(acc.droppedTypes, typ)
	for _, g := range acc.groupList {
		if g.involvesType(typ) && (g.stage == stageOutOfSync || g.stage == stagePaging) {
			acc.abortResync(g)
		}
	}
}

// setDropped makes nothing the complete snapshot of a type, so that the next comparison takes its rows out.
func (acc *agentAccount) setDropped(a *Agent, typ string) {
	delete(acc.liveTypes, typ)
	acc.droppedTypes[typ] = true
	acc.ensureGroup(groupKey{typ: typ})
	for _, g := range acc.groupList {
		if g.involvesType(typ) {
			acc.abortResync(g)
		}
	}
	acc.scheduleLiveGroups(a)
}

// compareLive makes all groups that became complete due, those that only the records know included.
func (acc *agentAccount) scheduleLiveGroups(a *Agent) {
	for _, g := range acc.records.Groups() {
		if len(acc.groupList) < maxGroups {
			acc.ensureGroup(groupOf(g))
		}
	}
	for _, g := range acc.groupList {
		acc.scheduleIfLive(g)
	}
	a.scheduleSend(acc)
}

func (acc *agentAccount) scheduleIfLive(g *group) {
	if g.stage == stageUnknown && acc.isLive(g) {
		g.becomeDue()
	}
}

// abandon stops comparing a group; it is due again once it is live.
func (acc *agentAccount) abortResync(g *group) {
	if acc.pagingGroup == g {
		acc.pagingGroup = nil
	}
	filtered := acc.resyncQueue[:0]
	for _, u := range acc.resyncQueue {
		if u != g {
			filtered = append(filtered, u)
		}
	}
	acc.resyncQueue = filtered
	acc.clearWanted(g)
	g.becomeDue()
}

func (acc *agentAccount) clearWanted(g *group) {
	acc.wantedCount -= len(g.wanted)
	g.wanted, g.wantedQueue, g.fetchQueue = nil, queue[string]{}, queue[string]{}
}

// disconnect is the loss of the session: nothing may be sent until the next attach. What was sent stays in the outbox.
func (acc *agentAccount) disconnect() {
	// After standby as well: the next bridge may give it to us, and what changes from now on is kept for it.
	acc.becomeWaiting()
	acc.sessionEpoch, acc.comparedDue, acc.emptyGroups = 0, false, nil
}

// becomeWaiting keeps what changes for the next attach.
func (acc *agentAccount) becomeWaiting() { acc.phase = phaseWaiting }

// becomeStandby empties the outbox: whoever is given the account later compares everything.
func (acc *agentAccount) becomeStandby(a *Agent) {
	acc.clearOutbox(a)
	acc.phase, acc.canResume = phaseStandby, false
	acc.emitPendingPolicy(a)
}

// cacheBy takes what the bridge's configuration says. An account's first listing waits a moment for the survey.
func (acc *agentAccount) setCachePolicy(a *Agent, policy *linkv1.CachePolicy) {
	acc.pendingPolicy = policy
	if acc.policyEmitted {
		acc.emitPendingPolicy(a)
		return
	}
	acc.surveyDeadline = a.now.Add(a.cfg.SurveyWait)
}

// begin hands out the policy that waits, if one does.
func (acc *agentAccount) emitPendingPolicy(a *Agent) {
	if acc.pendingPolicy != nil {
		a.emit(CacheBy{Account: acc.name, Policy: acc.pendingPolicy})
		acc.pendingPolicy, acc.policyEmitted = nil, true
	}
}

// attached takes the bridge's word that the account's caching is this agent's. Epochs only rise, so an older frame
// comes from an attach that is over.
func (acc *agentAccount) handleAttached(a *Agent, f *linkv1.Attached) {
	if f.GetEpoch() == 0 {
		a.protocolError(fmt.Sprintf("the bridge attached account %q at epoch 0", acc.name))
		return
	}
	if f.GetEpoch() <= acc.sessionEpoch {
		return
	}
	acc.sessionEpoch = f.GetEpoch()
	continues := f.GetContinues() && acc.canResume
	acc.becomeAttached(a, f.GetEpoch(), continues)
	kind := NoteAttached
	if continues {
		kind = NoteContinued
		acc.comparedDue, a.session.comparedDue = true, true
		acc.emitPendingPolicy(a) // there will be no survey
	}
	a.emit(Note{What: kind, Account: acc.name, Epoch: acc.epoch})
}

// becomeAttached has everything sent again that was not acknowledged, under the new epoch. If nobody else was attached
// meanwhile, comparisons continue; if somebody was, each group is compared from the start.
func (acc *agentAccount) becomeAttached(a *Agent, epoch uint64, continues bool) {
	acc.phase, acc.canResume, acc.epoch, acc.seq = phaseAttached, true, epoch, 0
	before := acc.outbox.bytes
	acc.outbox.requeue()
	a.outboxBytes += acc.outbox.bytes - before
	acc.pagingGroup, acc.resyncQueue = nil, nil
	acc.emptyGroups = nil
	if !continues {
		acc.freshAttachAt = a.now
	}
	acc.surveyReceived, acc.sendPartialLogical = acc.surveyReceived && continues, acc.sendPartialLogical && continues
	acc.logicalDeadline = a.now.Add(a.cfg.LogicalWait)
	for _, g := range acc.groupList {
		acc.clearWanted(g)
		g.reattach(a.now, continues)
		if g.stage == stageUnknown {
			g.nextCheckAt = time.Time{}
		}
	}
	acc.scheduleLiveGroups(a)
	if acc.sendPartialLogical {
		acc.resendPartialLogical(a)
	}
}

// compared tells how comparisons ended before the present session, or without a digest. One that was never made is not
// told.
func (acc *agentAccount) buildCompared() *linkv1.Compared {
	report := &linkv1.Compared{Account: acc.name, Epoch: acc.epoch, Agreed: acc.emptyGroups}
	acc.emptyGroups = nil
	if !acc.comparedDue {
		return report
	}
	acc.comparedDue, report.Agreed = false, nil
	for _, g := range acc.groupList {
		switch {
		case g.confirmedInSync:
			report.Agreed = append(report.Agreed, g.message)
		case g.stage != stageUnknown && g.stage != stageInSync:
			report.Open = append(report.Open, g.message)
		}
	}
	return report
}

// detached takes the caching away. Epoch 0 stands for another agent that has it; any other one ends that attach alone,
// and the next one may continue.
func (acc *agentAccount) handleDetached(a *Agent, f *linkv1.Detached) {
	switch {
	case f.GetEpoch() == 0:
		acc.becomeStandby(a)
		a.emit(Note{What: NoteStandby, Account: acc.name, Reason: f.GetReason()})
	case acc.phase == phaseAttached && f.GetEpoch() == acc.epoch:
		acc.becomeWaiting()
		a.emit(Note{What: NoteDetached, Account: acc.name, Epoch: acc.epoch, Reason: f.GetReason()})
	}
}

// tick makes groups due whose check has come, and ends waits.
func (acc *agentAccount) tick(a *Agent) {
	if !a.now.Before(acc.surveyDeadline) {
		acc.emitPendingPolicy(a)
	}
	acc.checkLogicalDeadline(a)
	anyDue := false
	for _, g := range acc.groupList {
		if (g.stage == stageInSync || g.stage == stageBackoff) && !a.now.Before(g.nextCheckAt) {
			g.becomeDue()
			anyDue = true
		}
	}
	if anyDue {
		a.scheduleSend(acc)
	}
}
