package syncer

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file has the rule for automatic syncs: they copy only what the group's other members verifiably run now.

// copyCheckTTL is how long the result of a check allows a member to be changed.
const copyCheckTTL = 10 * time.Second

// copyCheck decides which applications an automatic sync may copy to its members.
type copyCheck struct {
	*planner

	// missed has the objects that each member has missed, of the applications that the sync covers there.
	// missedAnywhere has the objects of all members.
	missed         map[string][]*compare.DeployedObject
	missedAnywhere []*compare.DeployedObject

	refresh singleflight.Group
	latest  atomic.Pointer[copyCheckResult]
}

type copyCheckResult struct {
	// problems has an entry for each object that the recipients do not confirm.
	problems  map[*compare.DeployedObject]rollout.Problem
	expiresAt time.Time
}

// applyCopyCheck skips the items that must not be copied, and returns the function that repeats the check.
func (p *planner) applyCopyCheck(ctx context.Context, accounts []string,
	items [][]*item) (admit func(context.Context, string) rollout.Problem, err error) {
	objects := slices.Concat(p.objects, p.outdated)
	c, isMissed := &copyCheck{planner: p, missed: map[string][]*compare.DeployedObject{}}, map[string]bool{}
	for account := range p.claim.gaps {
		isCovered := map[string]bool{}
		for _, o := range p.objectsOf(account) {
			isCovered[applicationOf(o)] = true
		}
		for _, o := range objects {
			if _, hasGap := p.gaps[account][o.Key]; hasGap && isCovered[applicationOf(o)] {
				c.missed[account], isMissed[o.Key] = append(c.missed[account], o), true
			}
		}
	}
	c.missedAnywhere = slices.DeleteFunc(objects, func(o *compare.DeployedObject) bool { return !isMissed[o.Key] })
	for i := 0; i < len(accounts) && err == nil; i++ {
		err = c.skipUnconfirmed(ctx, accounts[i], items[i])
	}
	return func(ctx context.Context, account string) rollout.Problem {
		return c.admit(ctx, account, items[slices.Index(accounts, account)])
	}, err
}

// findUncheckable returns why the desired state does not show what the recipients should run.
func findUncheckable(o *compare.DeployedObject) rollout.Problem {
	switch {
	case o.Problem != "":
		return rollout.Problemf(reasoncode.Outdated, "the stored state of %s is outdated", formatKey(o.Key))
	case !o.HasKnownValues():
		return rollout.Problemf(reasoncode.ValuesNotDeployed, "the values of the deploy of %s were not recorded",
			formatKey(o.Key))
	}
	return rollout.Problem{}
}

// findProblems returns why a member must not get an application, by application.
func (c *copyCheck) findProblems(ctx context.Context, account string) (map[string]rollout.Problem, error) {
	_, err, _ := c.refresh.Do("", func() (any, error) {
		if last := c.latest.Load(); last != nil && time.Now().Before(last.expiresAt) {
			return nil, nil
		}
		problems, err := c.readRecipients(ctx)
		if err == nil {
			c.latest.Store(&copyCheckResult{problems: problems, expiresAt: time.Now().Add(copyCheckTTL)})
		}
		return nil, err
	})
	if err != nil {
		return nil, err
	}
	problems, result := map[string]rollout.Problem{}, c.latest.Load()
	for _, o := range c.missed[account] {
		problems[applicationOf(o)] = cmp.Or(problems[applicationOf(o)], result.problems[o])
	}
	return problems, nil
}

// admit implements deploy.SyncRequest.Admit, because a release can be withdrawn while an earlier wave soaks.
func (c *copyCheck) admit(ctx context.Context, account string, items []*item) rollout.Problem {
	problems, err := c.findProblems(ctx, account)
	if err != nil {
		return rollout.Problemf(reasoncode.NoMemberAvailable, "the other members cannot be checked: %s", err)
	}
	for _, it := range items {
		if problem := problems[applicationOf(it.Object)]; it.problem.ReasonCode == "" && problem.ReasonCode != "" {
			return problem
		}
	}
	return rollout.Problem{}
}

// findConfigs returns the ConfigMaps and Secrets that a workload uses.
func (c *copyCheck) findConfigs(o *compare.DeployedObject) []*compare.DeployedObject {
	if !o.Step.Ref.IsController() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.objects), func(config *compare.DeployedObject) bool {
		ref := config.Step.Ref
		return !ref.HasKind("configMap", "secret") || ref.Namespace != o.Step.Ref.Namespace || !o.Mentions(ref.Name)
	})
}

// readRecipients confirms each object that at least one recipient runs, and that no readable recipient lacks or has changed. A recipient
// that has changed a workload's configuration does not run that workload either.
func (c *copyCheck) readRecipients(ctx context.Context) (map[*compare.DeployedObject]rollout.Problem, error) {
	survey := recipientSurvey{planner: c.planner, needsReadyPod: true, runs: func(_ string, d compare.Difference) bool {
		return hasOnlyWrites(d, func(w diff.Write) bool { return w.IsRestart })
	}}
	objects, configs := slices.Clone(c.missedAnywhere), map[*compare.DeployedObject][]*compare.DeployedObject{}
	for _, o := range c.missedAnywhere {
		configs[o] = c.findConfigs(o)
		for _, config := range configs[o] {
			if !slices.Contains(objects, config) {
				objects = append(objects, config)
			}
		}
	}
	if err := survey.read(ctx, slices.DeleteFunc(objects, func(o *compare.DeployedObject) bool {
		return findUncheckable(o).ReasonCode != ""
	})); err != nil {
		return nil, err
	}
	hasFailedElsewhere, err := c.findFailuresOfOtherGroups(ctx)
	if err != nil {
		return nil, err
	}
	// Read this last, because the agent of a recipient may have revealed the restore.
	restoredAt, err := c.Comparer.DesiredState.RestoredAt(ctx)
	problems := map[*compare.DeployedObject]rollout.Problem{}
	for _, o := range c.missedAnywhere {
		problem := survey.findDisagreement(o, configs[o]...)
		switch name := formatKey(o.Key); {
		case c.record.HasFailedEverywhere(o.Key):
			problem = rollout.Problemf(reasoncode.ReleaseFailed, "no member has passed the checks of %s", name)
		case c.record.PredatesRestore(o.Version(), restoredAt):
			problem = rollout.Problemf(reasoncode.DatabaseRestored, "the database was restored after the deploy of %s",
				name)
		case problem.ReasonCode == "" && hasFailedElsewhere[o]:
			problem = rollout.Problemf(reasoncode.FailedInOtherGroup, "%s failed its checks in another group", name)
		case problem.ReasonCode == "" && !survey.isConfirmed[o]:
			problem = rollout.Problemf(reasoncode.NoMemberAvailable,
				"no other member that runs %s can be read, or none has a ready pod", name)
		}
		problems[o] = cmp.Or(findUncheckable(o), problem)
	}
	return problems, err
}

// skipUnconfirmed skips the items of one member whose application has an object that must not be copied.
func (c *copyCheck) skipUnconfirmed(ctx context.Context, account string, items []*item) error {
	problems, err := c.findProblems(ctx, account)
	if err != nil {
		return err
	}
	superseded, err := c.findLaterDeploys(ctx, account)
	if err != nil {
		return err
	}
	for _, o := range c.missed[account] {
		name := applicationOf(o)
		problems[name] = cmp.Or(problems[name], superseded[o], c.findMemberObstacle(ctx, account, o))
	}
	for _, it := range items {
		if problem := problems[applicationOf(it.Object)]; it.problem.ReasonCode == "" && problem.ReasonCode != "" {
			it.problem, c.claim.skipReason = problem, cmp.Or(c.claim.skipReason, problem.Reason)
		}
	}
	return nil
}

// findMemberObstacle returns why a member must not get an object that its recipients run.
func (c *copyCheck) findMemberObstacle(ctx context.Context, account string,
	o *compare.DeployedObject) rollout.Problem {
	gap := c.gaps[account][o.Key]
	if _, isClaimed := c.claim.gaps[account][o.Key]; !isClaimed && gap.Kind == delivery.Missed &&
		(gap.Blocker.Code != "" || gap.DeployerID == "") {
		return rollout.Problemf(reasoncode.Blocked, "%s of the same application is not synced", formatKey(o.Key))
	}
	// An override for a new member can be added only after the deploy, and the default may be wrong for that member.
	if name := c.Comparer.DesiredState.FindNewOverride(ctx, c.spec, o.Object, account); name != "" && !gap.WasTargeted {
		return rollout.Problemf(reasoncode.ValuesNotDeployed, "its override of the value %q has not been deployed", name)
	}
	return rollout.Problem{}
}
