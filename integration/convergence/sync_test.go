package convergence

import (
	"slices"
	"strings"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func syncStep(s *sequence) {
	if !s.hasDesiredState() {
		return
	}
	hasOtherRoute := slices.ContainsFunc(s.history, func(r *record) bool { return r.route == otherRoute })
	overwrite := hasOtherRoute && s.random.chance(40)
	if !runSync(s, overwrite) && !overwrite && len(s.edited) > 0 {
		runSync(s, true)
	}
}

// keptPatchStep checks that a member whose resource a sync creates has a field that was patched before the last deploy,
// and keeps it in the next deploy as its peer does.
func keptPatchStep(s *sequence) {
	k := pick(s.random, s.random.kinds...)
	if slices.Contains(s.random.kinds, deployment) {
		k = deployment
	}
	patch := s.random.addition(k)
	rollOut(s, patch, 0)
	deploy(s, s.random.uniqueRelease(k))
	checkDrift(s)
	deleteDirectly(s, follower, k)
	runSync(s, false)
	if s.live[follower][k] == nil && patch.addsToServerSideApply {
		return // The sync has refused the resource.
	}
	checkApplied(s, patchedFieldStays, patch, s.live, follower)

	deploy(s, s.random.uniqueRelease(k))
	for n := range clusterCount {
		checkApplied(s, patchedFieldStays, patch, s.live, n)
	}
}

// runSync runs and checks a sync, and reports whether it succeeded.
func runSync(s *sequence, overwrite bool) bool {
	run := syncRun{s: s, overwrite: overwrite}
	arguments, response := "group sync "+s.name+textIf(run.overwrite, " --overwrite"), &adminv1.SyncGroupResponse{}
	requestSync(s, overwrite)
	err := s.admin.runCLI(response, arguments)
	s.logStep("%s%s", arguments, textIf(err != nil, " (fails)"))
	run.before, run.succeeded = s.refresh(), err == nil
	s.requireContained(run.before, s.members)
	mayFail := !overwrite && hasUnverifiedResource(s, response)
	for _, n := range s.members {
		for _, k := range s.random.kinds {
			mayFail = run.checkResource(n, k) || mayFail
		}
	}
	switch {
	case err != nil && !mayFail:
		s.fail(syncSucceeds, "%v: %v", err, response)
	case err == nil:
		for _, k := range s.random.kinds {
			requireOnlyPatched(s, k)
		}
	}
	return run.succeeded
}

// requestSync records the releases that a manual sync asks for. Unless the sync overwrites, that excludes a release
// that a member has missed and the other member has received.
func requestSync(s *sequence, overwrite bool) {
	for _, n := range s.members {
		for _, k := range s.random.kinds {
			if d := s.history.desired(k); d.stated != nil &&
				(overwrite || len(s.members) == 1 || s.history.hasReceived(d.source, n, k)) {
				s.releases.request(clusterState{k: d.stated}, n)
			}
		}
	}
}

func recordSync(s *sequence, n int, k kind) {
	s.history = append(s.history, &record{route: syncRoute, clusters: []int{n},
		change: change{verb: deployVerb, stated: map[kind]fields{k: s.history.desired(k).stated}}})
}

// requireOnlyPatched checks that a successful sync has skipped a resource only if its last change was a complete patch,
// and if all members agree on the fields of its last manifest.
func requireOnlyPatched(s *sequence, k kind) {
	if !s.history.desired(k).isUnknown {
		return
	}
	var deployed fields
	isIncomplete := false
	for _, r := range s.history {
		if r.route != groupRoute || r.stated[k] == nil || r.verb == scaleVerb {
			continue
		}
		if isIncomplete = r.isIncomplete; r.verb == deployVerb && !isIncomplete {
			deployed = r.stated[k]
		}
	}
	if isIncomplete {
		s.report(syncSuccessIsTrue, "the exit code is 0, but the last change of %s is incomplete", k)
	}
	for _, n := range s.members {
		own, first := s.live[n].driftFrom(k, deployed), s.live[s.members[0]].driftFrom(k, deployed)
		if !slices.Equal(own, first) {
			s.report(syncSuccessIsTrue, "the exit code is 0, but %s differs in %v and in %v", k, own, first)
		}
	}
}

// hasUnverifiedResource reports whether the sync could not tell the age of a resource that Fairlead never deployed.
// The sequence creates such resources moments before its first deploy, and their times have whole seconds.
func hasUnverifiedResource(s *sequence, response *adminv1.SyncGroupResponse) bool {
	for _, account := range response.GetAccounts() {
		n := slices.Index(s.lane.accounts[:], account.GetName())
		for _, lacked := range account.GetLacked() {
			if lacked.GetProblemCode() == "Unverified" && slices.ContainsFunc(s.random.kinds, func(k kind) bool {
				return strings.HasPrefix(lacked.GetObject(), strings.ToLower(string(k))) &&
					s.history.lastDeploy(n, k) == nil
			}) {
				return true
			}
		}
	}
	return false
}

// syncRun is a sync that has ended.
type syncRun struct {
	s                    *sequence
	before               snapshot
	overwrite, succeeded bool
}

// checkResource checks and records what the sync did to a resource. It reports whether the resource is a valid reason
// for the sync to fail.
func (r syncRun) checkResource(n int, k kind) (mayFail bool) {
	s := r.s
	desired, before := s.history.desired(k), r.before[n][k]
	if desired.stated == nil {
		if !desired.isUnknown {
			s.requireMatch(deletedResourceStaysOut, n, k, before, s.live[n][k].differing(before))
		}
		return desired.isUnknown
	}
	newer, changed := s.history.after(desired.source).lastDeploy(n, k), s.live[n][k].differing(before)
	isProtected := newer != nil && newer.route == otherRoute && !r.overwrite
	// A sync may repair the resource if the newer deploy has been deleted, or agrees with the desired state.
	if isProtected && before != nil && len(newer.after[n].driftFrom(k, desired.stated)) > 0 {
		s.requireMatch(syncKeepsNewerDeploy, n, k, before, changed)
	}
	if !r.overwrite && before == nil && s.history.after(desired.source).endsWithDelete(n, k) {
		s.requireMatch(deletedResourceStaysOut, n, k, nil, changed)
		isProtected = true
	}
	lacking := s.live[n].driftFrom(k, desired.stated)
	if r.succeeded {
		s.requireMatch(syncSuccessIsTrue, n, k, desired.stated, lacking)
		if !isProtected {
			s.requireDroppedKey(n, k, desired.stated)
		}
	}
	if len(changed) > 0 {
		recordSync(s, n, k)
	}
	keepsEdit := !r.overwrite && before != nil && len(lacking) > 0 && slices.Contains(s.edited, location{n, k})
	return isProtected || keepsEdit || before != nil && slices.ContainsFunc(lacking, s.mayLose)
}
