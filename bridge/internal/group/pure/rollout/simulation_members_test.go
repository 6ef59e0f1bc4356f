package rollout

import "time"

// This file models how members answer (dryrun.go, apply*.go and check.go of package group). A plan has
// one step, and the driver's read before a change does not protect it, as for every object that is not a controller.

func failure(reason string) Result { return Result{Problem: Problem{Reason: reason}} }

func untouchedResult(verdict ResultCode, reason string) Result {
	return Result{Problem: Problem{Reason: reason}, Code: verdict, NothingChanged: true}
}

// canReach reports whether the owner can send operations to a cluster. A new agent process does not connect to a bridge
// that has stopped or is partitioned.
func (o *owner) canReach(c *cluster) bool {
	return o.w.now >= c.offlineUntil && (o.replacedAt == 0 || c.restartedAt < o.replacedAt)
}

func (o *owner) dryRun(a DryRun) {
	w, t := o.w, o.r.targets[a.Member]
	w.after(w.agentDelay(maxReadDelay), func() {
		result := Result{Code: Success}
		switch {
		case !o.canReach(t.cluster) && w.skipAbsent:
			w.reached[skippedMember]++
			result, t.skipped = untouchedResult(Skip, "disconnected"), true
		case !o.canReach(t.cluster):
			result = failure("disconnected")
		case t.defect == rejectsDryRun:
			w.reached[rejectedInPreflight]++
			result = failure("denied")
		default:
			t.passed = true
		}
		o.deliver(func() { o.m.RecordDryRunResult(a.Member, result) })
	})
}

// apply sends the change to an agent. The change takes effect even if the owner has crashed since.
func (o *owner) apply(a Apply, report func(Result)) {
	w, t := o.w, o.r.targets[a.Member]
	process := t.process
	if a.Resumed {
		w.reached[resumedApply]++
	}
	if o.r.row != nil && o.r.row.owner != o {
		w.reached[appliedByReplacedOwner]++
	}
	if o.r.wasPaused {
		w.reached[continuedAfterPause]++
	}
	w.after(w.agentDelay(maxApplyDelay), func() {
		result := untouchedResult(Failure, "disconnected")
		if o.canReach(t.cluster) && t.process == process {
			result = o.execute(a, t)
		}
		w.after(w.agentDelay(maxReadDelay), func() {
			if !result.NothingChanged && !o.canReach(t.cluster) {
				result = failure("outcome unknown")
			}
			t.applied = t.applied || result.Code == Success
			o.deliver(func() { report(result) })
		})
	})
}

func (o *owner) execute(a Apply, t *target) Result {
	w := o.w
	if t.ledgerProcess == t.process {
		w.reached[answeredByLedger]++
		return t.ledgerResult
	}
	if a.Resumed && t.waveProcess != t.process {
		w.reached[resumedWithoutLedger]++
		switch {
		case w.idempotent && t.content == o.r:
			return Result{Code: Success}
		case !w.idempotent || t.effects > 0:
			return failure("outcome unknown")
		}
	}
	t.ledgerProcess, t.ledgerResult = t.process, Result{Code: Success}
	switch t.defect {
	case rejectsApply:
		t.ledgerResult = untouchedResult(Failure, "denied")
	case changedSinceDryRun:
		t.ledgerResult = untouchedResult(Conflict, "changed after the rollout started")
	case failsHalfway:
		w.change(o.r, t)
		t.content, t.ledgerResult = nil, failure("internal error")
	default:
		w.change(o.r, t)
	}
	return t.ledgerResult
}

func (w *world) change(r *request, t *target) {
	w.logf("%s changes %s", r.id, t.name)
	t.effects++
	w.checkChange(r, t)
	t.content, t.newest, t.readyAt = r, r, w.now+w.randomDuration(w.maxStartupDelay)
}

// check reads a member until it is healthy or has failed. reported is the last reason sent to the machine.
func (o *owner) check(a HealthCheck, deadline time.Duration, reported string) {
	w, t := o.w, o.r.targets[a.Member]
	w.after(w.agentDelay(maxReadDelay), func() {
		if o.ended {
			return
		}
		result, waiting := Result{Code: Success}, ""
		switch {
		case w.now > deadline:
			result = failure("not healthy in time")
		case !o.canReach(t.cluster):
			waiting = "disconnected"
		case t.content != o.r:
			if t.newest == o.r {
				w.reached[repairDetected]++
			}
			result = Result{Code: Conflict, Problem: Problem{Reason: "no longer has this change"}}
		case t.defect == crashLoops:
			result = failure("CrashLoopBackOff")
		case t.defect == neverHealthy || w.now < t.readyAt:
			waiting = "0 of 1 replicas are ready"
		default:
			t.healthyAt = w.now
		}
		if waiting != "" {
			if waiting != reported {
				o.deliver(func() { o.m.RecordHealthProgress(a.Member, Problem{Reason: waiting}) })
			}
			w.after(w.randomDuration(2*time.Second), func() { o.check(a, deadline, waiting) })
			return
		}
		if result.Code != Success && t.healthyAt != 0 {
			w.reached[verificationFailed]++
		}
		o.recordResult(a.Member, result)
		o.deliver(func() { o.m.RecordHealthResult(w.clock(), a.Member, result) })
	})
}
