package rollout

import (
	"fmt"
	"strings"
	"time"
)

// This file checks the invariants against what really happened in the world. Its limits are the product's promises, so
// they do not follow from the machine's constants.

const (
	maxStopDelay = 15 * time.Second
	// maxHealthAge is how long before a change the members of earlier waves must have been seen healthy.
	maxHealthAge = 20 * time.Second
	// maxPlanAge is how long an owner may wait before it starts a wave with the plans that it was given.
	maxPlanAge = 30 * time.Second
)

// rule is an invariant.
type rule string

const (
	rulePreflight   rule = "no member changes unless all members accept the dry run"
	ruleWaves       rule = "a wave is untouched until earlier members are healthy or have failed within the limit"
	rulePlans       rule = "a wave starts with recent plans that were made for it"
	ruleAtMostOnce  rule = "a rollout changes a member at most once"
	ruleSuccess     rule = "success means that all members succeeded, within the limit"
	ruleStop        rule = "no member starts later than 15s after a stop"
	ruleOrder       rule = "an older rollout never overwrites a newer one"
	ruleChanged     rule = "every changed member is marked as changed"
	ruleSoak        rule = "a rollout continues only after the members of a wave were seen healthy for its soak time"
	ruleSoakOnce    rule = "a completed soak is not repeated"
	ruleConcurrency rule = "at most maxConcurrent members of a wave are changed but not healthy"
	ruleRequired    rule = "no member changes after all members of a required wave have failed"
	ruleCanary      rule = "no member changes and no rollout succeeds after a member of the canary has failed"
	ruleEnds        rule = "every rollout ends"
	ruleSurvives    rule = "a healthy rollout survives restarts and short outages"
)

func (w *world) violate(r rule, format string, args ...any) {
	if w.violated == "" {
		w.violated, w.violation = r, fmt.Sprintf("after %s, ", w.now-episodeStart)+fmt.Sprintf(format, args...)
	}
}

// checkApply runs when a machine starts to change a member.
func (o *owner) checkApply(a Apply) {
	w, r, members := o.w, o.r, o.m.state.Members
	wave := members[o.m.indexByName[a.Member]].Wave
	o.checkVerified(o.m.state, wave)
	o.checkCanary(o.m.state)
	for _, member := range members {
		switch t := r.targets[member.Name]; {
		case !t.passed && (!t.skipped || member.Name == a.Member):
			w.violate(rulePreflight, "%s applies to %s, but %s did not accept the dry run", o, a.Member, t.name)
		case member.Wave == 0 || member.Wave >= wave || o.failed[member.Name]:
		case !t.applied:
			w.violate(ruleWaves, "%s applies to %s before %s has the change", o, a.Member, t.name)
		case w.cfg.ReadinessTimeout > 0 && w.now-t.healthyAt > maxHealthAge:
			w.violate(ruleWaves, "%s applies to %s, but %s was not seen healthy for %s", o, a.Member, t.name,
				w.now-max(t.healthyAt, episodeStart))
		}
	}
	switch {
	case o.failures() > w.cfg.MaxFailures || o.sawConflict:
		w.violate(ruleWaves, "%s applies to %s after a conflict or too many failures", o, a.Member)
	case r.row != nil && r.row.stopReason != "" && w.now-r.row.stoppedAt > maxStopDelay:
		w.violate(ruleStop, "%s applies to %s although it is %s", o, a.Member, r.row.stopReason)
	case w.frozenSince != 0 && w.now-w.frozenSince > maxStopDelay:
		w.violate(ruleStop, "%s applies to %s during a freeze", o, a.Member)
	case r.polledAt != 0 && w.now-r.polledAt > maxStopDelay:
		w.violate(ruleStop, "%s applies to %s %s after the last poll", o, a.Member, w.now-r.polledAt)
	}
}

func (o *owner) failures() (n int) {
	for _, failed := range o.failed {
		if failed {
			n++
		}
	}
	return n
}

// checkWaveStart runs when a machine marks a wave as applying.
func (o *owner) checkWaveStart() {
	switch w, wave := o.w, o.m.state.StartedWaveCount; {
	case !w.cfg.ReplanEachWave:
	case wave != o.plannedWave:
		w.violate(rulePlans, "%s starts wave %d with the plans for wave %d", o, wave, o.plannedWave)
	case o.resumedAt != 0 && w.now-o.resumedAt > maxPlanAge:
		w.violate(rulePlans, "%s starts wave %d with plans that are %s old", o, wave, w.now-o.resumedAt)
	}
}

// checkNotStopped runs when a machine decides that its rollout has succeeded.
func (o *owner) checkNotStopped() {
	if stored := o.r.row; stored != nil && stored.stopReason != "" && o.w.now-stored.stoppedAt > maxStopDelay {
		o.w.violate(ruleSuccess, "%s succeeds although it is %s", o, stored.stopReason)
	}
}

// checkChange runs when a change takes effect in a cluster.
func (w *world) checkChange(r *request, t *target) {
	switch {
	case t.effects > 1:
		w.violate(ruleAtMostOnce, "%s changed %s twice", r.id, t.name)
	case t.newest != nil && t.newest.index > r.index:
		w.violate(ruleOrder, "%s overwrote the change of %s in %s", r.id, t.newest.id, t.name)
	case r.row == nil:
		w.violate(ruleChanged, "%s changed %s before it was in the journal", r.id, t.name)
	default:
		r.row.unchecked = true
	}
	if r.result != nil {
		w.checkChanged(r, *r.result, "result")
	}
}

// checkJournal runs after every step.
func (w *world) checkJournal() {
	for _, r := range w.requests {
		if r.row != nil && r.row.unchecked {
			r.row.unchecked = false
			w.checkChanged(r, r.row.state, "journal")
		}
	}
}

func (w *world) checkChanged(r *request, s State, source string) {
	for _, member := range s.Members {
		if r.targets[member.Name].effects > 0 && (!member.Changed || s.Outcome == Rejected) {
			w.violate(ruleChanged, "%s changed %s, but the %s has %+v", r.id, member.Name, source, s)
		}
	}
}

// checkSuccess runs for every state that an owner stores or returns.
func (o *owner) checkSuccess(s State) {
	if !s.Outcome.Succeeded() {
		return
	}
	o.checkVerified(s, s.WaveCount()+1)
	o.checkCanary(s)
	w, succeeded := o.w, 0
	for _, member := range s.Members {
		timeout := w.cfg.ReadinessTimeout
		if member.Wave == s.WaveCount() {
			timeout = w.cfg.LastWaveReadinessTimeout
		}
		switch t := o.r.targets[member.Name]; {
		case o.failed[member.Name] || t.skipped && member.Phase == Skipped:
		case !t.applied || timeout > 0 && t.healthyAt == 0:
			w.violate(ruleSuccess, "%s is %s, but %s did not succeed", o, s.Outcome, t.name)
		case t.soaked < w.settings(member.Wave).Soak:
			w.violate(ruleSoak, "%s is %s, but %s soaked for only %s", o, s.Outcome, t.name, t.soaked)
		default:
			succeeded++
		}
	}
	if succeeded == 0 || o.failures() > w.cfg.MaxFailures || o.sawConflict ||
		(s.Outcome == Complete) != (succeeded == len(s.Members)) {
		w.violate(ruleSuccess, "%s is %s with %d successes and %d failures", o, s.Outcome, succeeded, o.failures())
	}
}

// checkResult runs when the plugin gets a result.
func (w *world) checkResult(r *request) {
	s := *r.result
	w.checkNotAbandoned(r)
	w.checkChanged(r, s, "result")
	if s.Outcome == Running || s.CountMembers(Applying, Soaking, Verifying) > 0 {
		w.violate(ruleEnds, "%s has the unfinished result %+v", r.id, s)
	}
	if w.benign && r.index == len(w.requests)-1 && s.Outcome != Complete {
		w.violate(ruleSurvives, "%s: %s", r.id, s.Error(false))
	}
	for situation, reached := range map[situation]bool{
		completed:              s.Outcome == Complete,
		completedPartially:     s.Outcome == Partial,
		completedDespiteFaults: s.Outcome == Complete && w.benign && w.faultCount > 0,
		stoppedByLastWave:      s.Outcome == Stopped && s.Reason == "" && s.StartedWaveCount == s.WaveCount(),
		stoppedByAbort:         s.Reason == abortReason,
		stoppedByFreeze:        s.Reason == freezeReason,
		stoppedByNewerRollout:  s.Outcome == Stopped && s.Reason == supersededReason,
		stoppedByDatabase:      strings.HasPrefix(s.Reason, "the database"),
		abandoned:              strings.HasPrefix(s.Reason, "Orca has not polled"),
	} {
		if reached {
			w.reached[situation]++
		}
	}
}

// checkLiveness runs at the end of an episode.
func (w *world) checkLiveness() {
	for _, r := range w.requests {
		if r.result == nil {
			w.violate(ruleEnds, "%s has no result", r.id)
		}
	}
	if len(w.queue) > 0 {
		w.violate(ruleEnds, "an owner is still running")
	}
}
