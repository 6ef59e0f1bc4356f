package convergence

import (
	"errors"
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
	s.releases.request(c.stated, s.members...)
	if s.admin.autoRollback {
		s.releases.requestRollback(r)
	}
	return rollout{record: r, s: s, stage: st}
}

// deploy runs a release without an interruption.
func deploy(s *sequence, c change) *record {
	r := newRollout(s, c)
	r.complete(validChangeSucceeds)
	s.checkReleases()
	return r.record
}

// deployEverywhereStep makes all clusters members, and gives them the same release of all resources.
func deployEverywhereStep(s *sequence) {
	s.addAllMembers()
	for _, k := range s.random.kinds {
		if s.history.desired(k).hasUnrepeatableAddition() { // A deploy would keep the resource out of syncs.
			deleteDirectly(s, canary, k)
			deleteDirectly(s, follower, k)
		}
	}
	deploy(s, s.random.uniqueRelease())
}

// rollOut runs a change, and with the given probability interrupts it after the first wave.
func rollOut(s *sequence, c change, interruptPercent int) {
	r := newRollout(s, c)
	if len(s.members) < clusterCount || !s.random.chance(interruptPercent) {
		r.complete(validChangeSucceeds)
		return
	}
	r.runCanary()
	pick(s.random, r.abort, r.abort, r.abort, r.removeFollower, r.rejectOtherRequest, r.writeRoutinely, r.supersede)()
}

// runCanary runs and checks the first wave, and holds the rollout.
func (r rollout) runCanary() {
	s := r.s
	if r.stage.runCanary(); r.stage.result != nil {
		s.fail(validChangeSucceeds, "the rollout ended before its second wave: %v", r.stage.finish())
	}
	s.refresh()
	r.after[canary] = s.live[canary]
	checkApplied(s, changeReachesMembers, r.change, r.before, canary)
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
	if r.verb == deployVerb && !r.s.lane.isAgentStopped { // A diff would wait for the agent.
		checkDiff(r.s, r.change)
	}
}

// checkStopped checks a rollout that stopped after it changed the given clusters. held is the state without an
// automatic rollback.
func (r rollout) checkStopped(p property, held snapshot, changed ...int) {
	r.clusters, r.isIncomplete = changed, true
	result := r.s.admin.awaitRollback(r.id)
	r.s.refresh()
	if !r.s.admin.autoRollback {
		r.s.requireState(p, held, canary, follower)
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
	r.checkStopped(abortStopsRollout, s.live, canary)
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
		r.checkStopped(nonMemberIsUnchanged, r.s.live, canary)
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

// supersede deploys a newer release through an overlapping group.
func (r rollout) supersede() {
	s := r.s
	if r.verb != deployVerb {
		r.abort()
		return
	}
	c := s.random.uniqueRelease()
	s.logStep("  after the first wave, through another group of all clusters, %s", c.description)
	s.releases.request(c.stated, canary, follower)
	newer := newStage(s.scope, setOtherGroup(s, canary, follower), c)
	r.stage.holdDuring(newer, nil)
	if err := newer.finish(); err != nil {
		s.fail(validChangeSucceeds, "the newer rollout failed: %v", err)
	}
	if r.stage.finish() == nil {
		s.fail(newerDeployStays, "the older rollout succeeded")
	}
	s.admin.awaitRollback(r.id)
	before := s.refresh()
	for n := range clusterCount {
		checkApplied(s, newerDeployStays, c, before, n)
	}
	s.history = append(s.history, &record{change: c, route: otherRoute, clusters: s.members, after: s.live})
	r.id, r.clusters, r.isIncomplete = "", []int{canary}, true
}

func supersededDeployStep(s *sequence) {
	s.addAllMembers()
	r := newRollout(s, s.random.release())
	r.runCanary()
	r.supersede()
}

// duringDeploy returns a step that scales or restarts through the group between the waves of a deploy.
func duringDeploy(newChange func(*generator) change) step {
	return func(s *sequence) {
		r := newRollout(s, s.random.uniqueRelease())
		r.runCanary()
		s.logStep("  after the first wave:")
		routine := newRollout(s, newChange(s.random))
		wait := r.stage.holdDuring(routine.stage, func() bool { return s.admin.isQueued(routine.id) })
		err := r.stage.finish()
		wait()
		if err := errors.Join(err, routine.stage.finish()); err != nil {
			s.fail(routineChangeKeepsDeploy, "a stage failed: %v", err)
		}
		s.refresh()
		r.id, r.after, routine.id, routine.after = "", s.live, "", s.live
		both := r.change
		both.stated = maps.Clone(r.stated)
		both.stated[deployment] = s.history.desired(deployment).stated
		for n := range clusterCount {
			checkApplied(s, routineChangeKeepsDeploy, both, r.before, n)
			checkApplied(s, changeReachesMembers, routine.change, routine.before, n)
		}
	}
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
			s.fail(p, "%s in %s was not restarted", k, s.lane.accounts[n])
		}
	}
}
