package rollout

import "time"

// This file models verification Jobs (package verify, and verifier.go of package deploy), and checks their invariants.

const (
	ruleVerified    rule = "a rollout continues only after the members of a wave have passed their verification"
	ruleVerifyStart rule = "a Job starts only in a healthy, soaked member that the journal has as verifying"
	ruleVerifyOnce  rule = "a rollout runs a member's Job at most once"
	ruleJobCleanup  rule = "a rollout whose end is in the journal has deleted its Jobs"

	jobTimeout = 2 * time.Minute
)

// verificationJob is what really happens to the Job of one rollout in one cluster.
type verificationJob struct {
	exists, fails, wasSeenPassing bool
	// ledgerProcess is the agent's process that created the Job, or 0.
	ledgerProcess int
	endsAt        time.Duration
}

func (w *world) chooseVerification() {
	w.cfg.Verifies = w.cfg.ReadinessTimeout > 0 && w.cfg.LastWaveReadinessTimeout > 0 && w.chance(50)
}

// storedMember returns a member's state in the journal.
func (o *owner) storedMember(name string) Member { return o.r.row.state.Members[o.m.indexByName[name]] }

func (o *owner) startVerification(a Verify) {
	w, t, stored := o.w, o.r.targets[a.Member], o.storedMember(a.Member)
	if t.healthyAt == 0 || t.soaked < w.settings(stored.Wave).Soak || !stored.Verification.HasStarted {
		w.violate(ruleVerifyStart, "%s verifies %s, which is %+v", o, t.name, stored)
	}
	if a.CreatedJobCount > 0 {
		w.reached[jobResumed]++
	}
	o.pollJob(a, w.now+jobTimeout)
}

func (o *owner) pollJob(a Verify, deadline time.Duration) {
	w, t := o.w, o.r.targets[a.Member]
	w.after(time.Second+w.agentDelay(maxReadDelay), func() {
		result := Result{Code: Unknown}
		switch job := &t.job; {
		case o.ended:
			return
		case w.now > deadline:
			w.reached[jobTimedOut]++
			result = failure("timeout")
		case !o.canReach(t.cluster):
		case a.CreatedJobCount == 0 && !job.exists && (o.suspendedAt != 0 || !o.m.MayChange(w.clock())):
			result.Code = Deferred
		case a.CreatedJobCount == 0:
			o.createJob(t)
			a.CreatedJobCount = 1
			o.deliver(func() { o.m.RecordVerifyProgress(a.Member, 1, Problem{Reason: "running"}) })
			w.maybeInjectFault(o.r, a)
		case !job.exists:
			w.reached[jobVanished]++
			result = failure("deleted")
		case w.now < job.endsAt:
			o.maybeDeleteJob(t)
		case job.fails:
			w.reached[jobFailed]++
			result = failure("HTTP 500")
		default:
			result.Code, job.wasSeenPassing = Success, true
		}
		if result.Code == Unknown {
			o.pollJob(a, deadline)
			return
		}
		if result.Code != Deferred {
			o.recordResult(a.Member, result)
		}
		o.deliver(func() { o.m.RecordVerifyResult(a.Member, result) })
	})
}

func (o *owner) createJob(t *target) {
	w := o.w
	switch {
	case t.job.exists || t.job.ledgerProcess == t.process:
		return
	case t.job.ledgerProcess != 0:
		w.violate(ruleVerifyOnce, "%s creates the Job in %s again", o, t.name)
	case o.r.row.stopReason != "" && w.now-o.r.row.stoppedAt > maxStopDelay:
		w.violate(ruleStop, "%s creates a Job in %s although it is %s", o, t.name, o.r.row.stopReason)
	}
	t.job = verificationJob{exists: true, fails: !w.benign && w.chance(10), ledgerProcess: t.process,
		endsAt: w.now + w.randomDuration(15*time.Second)}
	if !w.benign && w.chance(5) {
		t.job.endsAt += episodeTimeout
	}
}

// maybeDeleteJob lets a user delete a recorded Job while both the agent and the bridge restart.
func (o *owner) maybeDeleteJob(t *target) {
	if w := o.w; !w.benign && o.r.owner == o && o.storedMember(t.name).Verification.CreatedJobCount > 0 && w.chance(2) {
		t.job.exists, t.process, t.restartedAt = false, t.process+1, w.now
		o.ended, o.crashed = true, true
		w.reconnect(o.r, time.Second)
	}
}

// deleteJobs runs when the journal stores a state, which is the earliest time at which an owner deletes Jobs.
func (o *owner) deleteJobs(saved State) {
	for _, member := range saved.Members {
		job := &o.r.targets[member.Name].job
		if job.exists = job.exists && !member.HasEndedVerification(); job.exists && saved.Outcome != Running {
			o.w.violate(ruleJobCleanup, "%s leaves the Job of %+v", o, member)
		}
	}
}

// checkVerified checks the members that precede a wave.
func (o *owner) checkVerified(s State, wave int) {
	for _, member := range s.Members {
		switch {
		case !o.w.cfg.Verifies || !member.IsParticipant() || member.Wave >= wave || o.failed[member.Name]:
		case o.r.targets[member.Name].job.wasSeenPassing:
			o.w.reached[jobPassed]++
		default:
			o.w.violate(ruleVerified, "%s continues, but %s is not verified", o, member.Name)
		}
	}
}

// corruptVerification returns a planted bug that changes the stored verification of every member in a takeover.
func corruptVerification(change func(*Verification)) func(*owner) {
	return func(o *owner) {
		for i := range o.m.state.Members {
			if o.resumedAt == o.w.now {
				change(&o.m.state.Members[i].Verification)
			}
		}
	}
}
