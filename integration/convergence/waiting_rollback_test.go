package convergence

import adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"

// startWaitingRollback rolls back the last step while the follower is unavailable.
func startWaitingRollback(s *sequence, r *record) {
	s.logStep("roll back step %d", r.step)
	s.releases.requestRollback(r)
	response := &adminv1.RollBackRolloutResponse{}
	err := s.admin.runCLI(response, "group rollback --yes "+s.name+" "+r.id)
	result := response.GetRollout().GetRollback()
	if err == nil || findRefusal(result, s.lane.accounts[follower]) == nil {
		s.fail(rollbackResultIsTrue, "the follower is unavailable, but the result is %v (%v)", result, err)
	}
	s.requireState(idleClusterIsUnchanged, s.refresh(), follower)
	plan := planRollback(s.history, r, canary, r.after[canary])
	for _, k := range s.random.kinds {
		s.requireMatch(rollbackRestores, canary, k, plan.want[k], plan.mismatches(k, s.live[canary][k]))
	}
}

// rollBackDuringFreeze deploys a release, freezes the follower, and rolls back.
func rollBackDuringFreeze(s *sequence, c change) (r *record, unfreeze func()) {
	r = deploy(s, c)
	s.logStep("freeze %s", s.lane.accounts[follower])
	unfreeze = s.admin.freeze(s.lane.accounts[follower])
	startWaitingRollback(s, r)
	return r, unfreeze
}

// checkResumedRollback checks a rollback that directly followed its rollout, and that must end without a user.
func checkResumedRollback(s *sequence, r *record) {
	result := s.admin.awaitRollback(r.id)
	s.logStep("  resumed rollback: %s", result.GetState())
	s.refresh()
	checkRollback(s, r, r.after, result, result.GetState() == "complete")
}

func resumedRollbackStep(s *sequence) {
	r, unfreeze := rollBackDuringFreeze(s, s.random.uniqueRelease())
	unfreeze()
	checkResumedRollback(s, r)
}

func redeployManifestsStep(s *sequence) {
	c := s.random.uniqueRelease()
	redeployDuringRollback(s, c, s.random.asOneCommand(c))
}

func redeployCustomResourceStep(s *sequence) {
	c := s.random.uniqueRelease(widget)
	redeployDuringRollback(s, c, c)
}

// redeployDuringRollback deploys a release directly to the cluster in which its rollback waits. The resources do not
// show that deploy, because it changes nothing.
func redeployDuringRollback(s *sequence, c, direct change) {
	r, unfreezeFollower := rollBackDuringFreeze(s, c)
	s.logStep("freeze the group instead of the follower, until the end of the next step")
	unfreezeGroup := s.admin.freeze(s.name)
	unfreezeFollower()
	deployDirectly(s, direct, follower)
	unfreezeGroup()
	s.admin.awaitRollback(r.id)
	s.requireState(newerDeployStays, s.refresh(), canary, follower)
	r.id, r.restored, r.isIncomplete = "", []int{canary}, true
}

// fixDuringRollbackStep deploys a fix while a rollback waits for a disconnected member. The rollback removes a
// ConfigMap that the fix needs again.
func fixDuringRollbackStep(s *sequence) {
	deleteThroughGroup(s, s.random.deletion(configMap))
	r := deploy(s, s.random.uniqueRelease())
	disconnectFollower(s)
	startWaitingRollback(s, r)
	deploy(s, s.random.uniqueRelease()).id = ""
	s.releases.request(r.before[follower], follower)
	// Otherwise, the order of the rollback and the sync would depend on the bridge's timers.
	s.logStep("start the agent, and wait for the rollback")
	s.admin.startAgent()
	s.admin.awaitRollback(r.id)
	s.requireState(newerDeployStays, s.refresh(), canary)
	s.history = s.history.without(r)
	returnFollower(s)
	requireCaughtUp(s, finishAutomaticSync(s))
}
