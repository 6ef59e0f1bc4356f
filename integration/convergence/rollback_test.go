package convergence

import (
	"reflect"
	"slices"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// chooseRollout returns the group's newest rollout, or sometimes the rollout before later restarts and scales.
func chooseRollout(s *sequence) *record {
	for _, r := range slices.Backward(s.history) {
		if r.route == groupRoute && (r.verb != scaleVerb && r.verb != restartVerb || s.random.chance(40)) {
			return r
		}
	}
	return nil
}

func rollbackStep(s *sequence) {
	r := chooseRollout(s)
	if r == nil || r.id == "" {
		return
	}
	s.logStep("roll back step %d", r.step)
	prediction := callAdmin(s.scope, s.env.admin.RollBackRollout,
		&adminv1.RollBackRolloutRequest{Group: s.name, Id: r.id, DryRun: true}).GetRollout().GetRollback()
	s.requireState(dryRunChangesNothing, s.refresh(), canary, follower)

	s.releases.requestRollback(r)
	response := &adminv1.RollBackRolloutResponse{}
	err := s.admin.runCLI(response, "group rollback --yes "+s.name+" "+r.id)
	result := response.GetRollout().GetRollback()
	if result == nil {
		s.fail(rollbackSucceeds, "the rollback has no result: %v", err)
	}
	s.logStep("  rollback: %s", result.GetState())
	checkRollback(s, r, s.refresh(), result, err == nil)
	for _, account := range s.lane.accounts {
		predicted, actual := findRefusal(prediction, account), findRefusal(result, account)
		if (predicted == nil) != (actual == nil) {
			s.report(dryRunPredictsRollback, "the dry run refused %v, and the rollback refused %v", predicted, actual)
		}
	}
}

// findRefusal returns the result of an account if the rollback reports that it is not restored.
func findRefusal(result *adminv1.Rollback, account string) *adminv1.Rollback_Member {
	for _, member := range result.GetMembers() {
		if member.GetAccount() == account && member.GetState() != "restored" {
			return member
		}
	}
	return nil
}

// checkRollback checks and records a rollback that started from the state in current.
func checkRollback(s *sequence, r *record, current snapshot, result *adminv1.Rollback, succeeded bool) {
	keepsStoppedChange := false
	for n, account := range s.lane.accounts {
		refusal := findRefusal(result, account)
		// The cluster must be restored, but its earlier state has the change of a rollout that stopped.
		if refusal.GetReasonCode() == "FailedEarlier" && s.history.hasIncompleteBefore(r, n) {
			refusal, keepsStoppedChange = nil, true
		}
		if !slices.Contains(r.clusters, n) || slices.Contains(r.restored, n) {
			s.requireState(nonMemberIsUnchanged, current, n)
			continue
		}
		for k := range r.before[n] {
			if current[n][k] != nil && s.live[n][k][uidPath] != current[n][k][uidPath] {
				s.fail(existingResourceSurvives, "%s in %s was deleted", k, account)
			}
		}
		plan := planRollback(s.history, r, n, current[n])
		switch {
		case refusal == nil && len(plan.conflicts) > 0:
			s.fail(rollbackRefusesEdits, "%s is reported as restored, although %v", account, plan.conflicts)
		case refusal == nil:
			for _, k := range s.random.kinds {
				s.requireMatch(rollbackRestores, n, k, plan.want[k], plan.mismatches(k, s.live[n][k]))
			}
			r.restored = append(r.restored, n)
		case len(plan.conflicts) == 0 && !plan.mayRefuse:
			s.fail(rollbackSucceeds, "there is no conflict, but the result is %v", refusal)
		case plan.leavesConfiguration && !reflect.DeepEqual(current[n], s.live[n]):
			for _, k := range s.random.kinds {
				s.requireMatch(rollbackIsAllOrNothing, n, k, plan.want[k], plan.mismatches(k, s.live[n][k]))
			}
		default:
			s.requireState(rollbackIsAllOrNothing, current, n)
		}
	}
	// A cluster that got the change from a later sync is not restored by this rollback.
	wasSynced := slices.ContainsFunc(s.history.after(r), func(later *record) bool {
		return later.route == syncRoute && !slices.Contains(r.clusters, later.clusters[0]) &&
			findRefusal(result, s.lane.accounts[later.clusters[0]]) != nil
	})
	r.isIncomplete = len(r.restored) < len(r.clusters)
	if (r.isIncomplete || wasSynced || keepsStoppedChange) == succeeded {
		s.fail(rollbackResultIsTrue, "success is %t, but the result is %v", succeeded, result)
	}
	if !r.isIncomplete {
		s.history = s.history.without(r)
	}
}
