package convergence

import (
	"slices"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// disconnectFollower kills the follower's agent, and lets rollouts skip that member.
func disconnectFollower(s *sequence) {
	s.admin.skipsDisconnected = true
	s.admin.setGroup(s.name, canary, follower)
	s.logStep("kill the agent of member %s", s.lane.accounts[follower])
	s.admin.killAgent()
	s.members = []int{canary}
}

// excludeFollower makes the follower miss the next rollouts.
func excludeFollower(s *sequence) {
	if s.random.chance(40) {
		disconnectFollower(s)
	} else {
		s.setMembers(canary)
	}
}

// returnFollower makes the follower a connected member of a group with syncOnConnect.
func returnFollower(s *sequence) {
	s.logStep("%s returns, with syncOnConnect", s.lane.accounts[follower])
	s.admin.syncsOnConnect, s.members = true, []int{canary, follower}
	s.admin.setGroup(s.name, s.members...)
	if s.lane.isAgentStopped {
		s.admin.startAgent()
	}
}

// finishAutomaticSync checks and records an automatic sync, if one is due, and disables further ones. It returns why
// the follower is still behind, or nil.
func finishAutomaticSync(s *sequence) *adminv1.BehindMembers {
	behind := s.admin.awaitAutomaticSync()
	s.logStep("  behind: %q", behind.GetReasonCode())
	s.admin.syncsOnConnect, s.admin.skipsDisconnected = false, false
	s.admin.setGroup(s.name, s.members...)
	before := s.refresh()
	s.checkReleases()
	s.requireState(idleClusterIsUnchanged, before, canary)
	for _, k := range s.random.kinds {
		if len(s.live[follower][k].differing(before[follower][k])) > 0 {
			recordSync(s, follower, k)
		}
	}
	return behind
}

// requireCaughtUp fails unless the follower has the desired state. It reports false if an apply has lost a port, or
// a sync cannot repeat a patch, in which case the members cannot be expected to agree.
func requireCaughtUp(s *sequence, behind *adminv1.BehindMembers) bool {
	for n := range clusterCount {
		if live := s.live[n][service]; live != nil &&
			slices.ContainsFunc(live.lacking(s.history.desired(service).stated), s.mayLose) {
			return false
		}
	}
	if slices.ContainsFunc(s.random.kinds, func(k kind) bool { return s.history.desired(k).isUnknown }) {
		if behind == nil {
			s.report(behindIsReported, "the follower has missed a patch, and is not listed as behind")
		}
		return false
	}
	if behind != nil {
		s.fail(automaticSyncCatchesUp, "the follower is behind: %v", behind)
	}
	for _, k := range s.random.kinds {
		stated := s.history.desired(k).stated
		s.requireMatch(automaticSyncCatchesUp, follower, k, stated, s.live[follower].driftFrom(k, stated))
	}
	return true
}

// missedReleaseStep checks that a returning member gets the release and the patch that it missed, and is verified.
func missedReleaseStep(s *sequence) {
	excludeFollower(s)
	deploy(s, s.random.withVerification(s.random.uniqueRelease()))
	if s.random.chance(40) {
		rollOut(s, s.random.update(pick(s.random, s.random.kinds...)), 0)
	}
	checkVerification := expectVerification(s, follower)
	returnFollower(s)
	if requireCaughtUp(s, finishAutomaticSync(s)) {
		checkVerification()
	}
}

// withdrawnReleaseStep withdraws a release from the canary before the follower returns.
func withdrawnReleaseStep(s *sequence) {
	excludeFollower(s)
	r, k := deploy(s, s.random.uniqueRelease()), pick(s.random, s.random.kinds...)
	hotfix := func() { deployDirectly(s, s.random.uniqueRelease(k), canary) }
	pick(s.random,
		hotfix,
		func() { hotfix(); rollbackStep(s) },
		func() { deployToOtherGroup(s, s.random.uniqueRelease(), canary) },
		func() { deleteThroughAccount(s, canary, k) },
		func() { r = deploy(s, s.random.uniqueRelease()); rollbackStep(s) },
	)()
	s.checkReleases()
	returnFollower(s)
	behind := finishAutomaticSync(s)
	if d := s.history.desired(k); behind == nil && d.source == r && len(s.live[follower].driftFrom(k, d.stated)) > 0 {
		s.report(behindIsReported, "the follower has missed %s, and is not listed as behind", k)
	}
}

func deleteThroughAccount(s *sequence, n int, k kind) {
	c := s.random.deletion(k)
	s.logStep("through account %s, %s", s.lane.accounts[n], c.description)
	must.NoError(s.t, executeOnAccount(s.scope, n, c))
	s.refresh()
	s.history = append(s.history, &record{change: c, route: otherRoute, clusters: []int{n}, after: s.live})
}
