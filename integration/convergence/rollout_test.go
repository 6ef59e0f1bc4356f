package convergence

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func deployStep(s *sequence) { rollOut(s, s.random.release(), 25) }

func updateStep(s *sequence) {
	k := pick(s.random, deployment, deployment, deployment, pick(s.random, s.random.kinds...))
	if s.existsInMembers(s.live, k) {
		rollOut(s, s.random.update(k), 70)
	}
}

// rollout is a change through the sequence's group while it runs.
type rollout struct {
	*record

	s     *sequence
	stage *stage
}

func newRollout(s *sequence, c change) rollout {
	s.logStep("%s", c.description)
	if c.verb == restartVerb { // kubectl rejects a second restart within the same second.
		second := time.Now().Unix()
		must.Eventually(s.t, time.Minute, "the next second", func() bool { return time.Now().Unix() > second })
	}
	st := newStage(s.scope, s.name, c)
	r := &record{change: c, id: st.request.GetId(), step: len(s.steps), clusters: s.members, before: s.live}
	s.history = append(s.history, r)
	return rollout{record: r, s: s, stage: st}
}

// rollOut runs a change, and with the given probability interrupts it after the first wave.
func rollOut(s *sequence, c change, interruptPercent int) {
	r := newRollout(s, c)
	if len(s.members) < clusterCount || !s.random.chance(interruptPercent) {
		r.complete(validChangeSucceeds)
		return
	}
	if r.stage.runCanary(); r.stage.result != nil {
		s.fail(validChangeSucceeds, "the rollout ended before its second wave: %v", r.stage.finish())
	}
	s.refresh()
	r.after[canary] = s.live[canary]
	checkApplied(s, changeReachesMembers, c, r.before, canary)
	pick(s.random, r.abort, r.abort, r.removeFollower, r.rejectOtherRequest, r.writeRoutinely, r.scaleOrAbort)()
}

// complete finishes a rollout that must succeed because of the property.
func (r rollout) complete(p property) {
	if err := r.stage.finish(); err != nil {
		r.s.fail(p, "the rollout failed: %v", err)
	}
	held := r.s.refresh()
	r.s.requireContained(r.before, r.clusters)
	for _, n := range r.clusters {
		if r.after[n] != nil {
			r.s.requireState(p, held, n)
			continue
		}
		r.after[n] = r.s.live[n]
		checkApplied(r.s, changeReachesMembers, r.change, r.before, n)
	}
	if r.verb == deployVerb {
		checkDiff(r.s, r.change)
	}
}

// checkStopped checks a rollout that ended after its first wave. held is the state without an automatic rollback.
func (r rollout) checkStopped(p property, held snapshot) {
	r.clusters, r.isIncomplete = []int{canary}, true
	result := r.s.admin.awaitRollback(r.id)
	r.s.refresh()
	r.s.requireState(p, held, follower)
	if !r.s.admin.autoRollback {
		r.s.requireState(p, held, canary)
		return
	}
	r.s.logStep("  automatic rollback: %s", result.GetState())
	checkRollback(r.s, r.record, held, result, result.GetState() == "complete")
}

func (r rollout) abort() {
	s := r.s
	if s.random.chance(30) {
		writeRoutinely(s, canary)
	}
	s.logStep("  after the first wave, abort")
	callAdmin(s.scope, s.env.admin.AbortRollouts, &adminv1.AbortRolloutsRequest{Group: s.name, Id: r.id})
	if r.stage.finish() == nil {
		s.fail(abortStopsRollout, "the rollout succeeded")
	}
	r.checkStopped(abortStopsRollout, s.live)
	if r.verb == patchVerb || r.verb == restartVerb {
		r.retry()
	}
}

func (r rollout) retry() {
	s := r.s
	if s.random.chance(70) {
		writeRoutinely(s, canary)
	}
	again := newRollout(s, r.change)
	if err := again.stage.finish(); err != nil {
		s.fail(retryChangesOnce, "the retry failed: %v", err)
	}
	s.refresh()
	again.after = s.live
	checkApplied(s, retryChangesOnce, r.change, r.before, follower)
	if slices.Contains(r.restored, canary) {
		checkApplied(s, retryChangesOnce, r.change, again.before, canary)
		return
	}
	s.requireState(retryChangesOnce, again.before, canary)
	// The attempts of a restart or a JSON patch are one change, so a rollback of the retry includes the first wave.
	if r.verb == restartVerb || r.patchType == "json" {
		again.before[canary], again.after[canary], r.id = r.before[canary], r.after[canary], ""
	}
}

// removeFollower accepts both a rollout that skips the removed member and a rollout that stops.
func (r rollout) removeFollower() {
	r.s.logStep("  after the first wave, remove a member")
	r.s.setMembers(canary)
	r.clusters = r.s.members
	if r.stage.finish() == nil {
		r.complete(validChangeSucceeds)
	} else {
		r.checkStopped(nonMemberIsUnchanged, r.s.live)
	}
}

func (r rollout) rejectOtherRequest() {
	r.s.logStep("  after the first wave, send a request that is rejected")
	sendRejectedRequest(r.s, r.stage)
	r.complete(rejectionChangesNothing)
}

func (r rollout) writeRoutinely() {
	r.s.logStep("  after the first wave, make a routine write")
	writeRoutinely(r.s, canary)
	r.complete(validChangeSucceeds)
}

// scaleOrAbort stops a deploy with a newer Scale stage, if the order of the scale and the rollback does not matter.
func (r rollout) scaleOrAbort() {
	s := r.s
	if r.verb != deployVerb || r.stated[deployment] == nil || !s.existsInMembers(r.before, deployment) ||
		r.before[canary][deployment][replicasPath] != r.after[canary][deployment][replicasPath] {
		r.abort()
		return
	}
	s.logStep("  after the first wave, scale")
	scale := newRollout(s, s.random.scale())
	scale.id = ""
	r.stage.holdDuring(scale.stage)
	if err := scale.stage.finish(); err != nil {
		s.fail(validChangeSucceeds, "the scale failed: %v", err)
	}
	if r.stage.finish() == nil {
		s.fail(abortStopsRollout, "the older rollout succeeded")
	}
	for n, state := range s.live {
		scale.after[n] = maps.Clone(state)
		scale.after[n][deployment] = state[deployment].with(replicasPath, scale.stated[deployment][replicasPath])
	}
	r.checkStopped(abortStopsRollout, scale.after)
}

// checkApplied checks that cluster n has the change exactly once.
func checkApplied(s *sequence, p property, c change, before snapshot, n int) {
	for _, k := range slices.Sorted(maps.Keys(c.stated)) {
		want := c.expected(k, before[n][k])
		s.requireMatch(p, n, k, want, slices.DeleteFunc(s.live[n][k].lacking(want), s.mayLose))
		if c.verb == deployVerb {
			s.requireDroppedKey(n, k, want)
		}
		if c.verb == restartVerb && s.live[n][k][restartPath] == before[n][k][restartPath] {
			s.fail(p, "%s in %s was not restarted", k, s.env.accounts[n])
		}
	}
}
