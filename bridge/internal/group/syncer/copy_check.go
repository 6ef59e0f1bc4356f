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
	c := p.newCopyCheck()
	for i, account := range accounts {
		if err := c.skipUnconfirmed(ctx, account, items[i]); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, account string) rollout.Problem {
		return c.admit(ctx, account, items[slices.Index(accounts, account)])
	}, nil
}

func (p *planner) newCopyCheck() *copyCheck {
	c := &copyCheck{planner: p, missed: map[string][]*compare.DeployedObject{}}
	objects := slices.Concat(p.objects, p.outdated)
	isMissed := map[string]bool{}
	for account := range p.lease.gaps {
		isCovered := map[string]bool{}
		for _, o := range p.objectsOf(account) {
			isCovered[applicationOf(o)] = true
		}
		for _, o := range objects {
			if p.hasMissed(account, o) && isCovered[applicationOf(o)] {
				c.missed[account] = append(c.missed[account], o)
				isMissed[o.Key] = true
			}
		}
	}
	c.missedAnywhere = slices.DeleteFunc(objects, func(o *compare.DeployedObject) bool { return !isMissed[o.Key] })
	return c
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
	_, err, _ := c.refresh.Do("", func() (any, error) { return nil, c.refreshIfExpired(ctx) })
	if err != nil {
		return nil, err
	}

	result := c.latest.Load()
	problems := map[string]rollout.Problem{}
	for _, o := range c.missed[account] {
		problems[applicationOf(o)] = cmp.Or(problems[applicationOf(o)], result.problems[o])
	}
	return problems, nil
}

func (c *copyCheck) refreshIfExpired(ctx context.Context) error {
	if last := c.latest.Load(); last != nil && time.Now().Before(last.expiresAt) {
		return nil
	}
	problems, err := c.readRecipients(ctx)
	if err != nil {
		return err
	}
	c.latest.Store(&copyCheckResult{problems: problems, expiresAt: time.Now().Add(copyCheckTTL)})
	return nil
}

// admit implements deploy.SyncRequest.Admit, because a release can be withdrawn while an earlier wave soaks.
func (c *copyCheck) admit(ctx context.Context, account string, items []*item) rollout.Problem {
	problems, err := c.findProblems(ctx, account)
	if err != nil {
		return rollout.Problemf(reasoncode.NoMemberAvailable, "the other members cannot be checked: %s", err)
	}
	for _, it := range items {
		problem := problems[applicationOf(it.Object)]
		if !it.hasProblem() && problem.ReasonCode != "" {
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

// readRecipients returns why each missed object must not be copied, or the zero Problem if it is confirmed.
func (c *copyCheck) readRecipients(ctx context.Context) (map[*compare.DeployedObject]rollout.Problem, error) {
	objects := slices.Clone(c.missedAnywhere)
	e := copyEvidence{configs: map[*compare.DeployedObject][]*compare.DeployedObject{}}
	for _, o := range c.missedAnywhere {
		e.configs[o] = c.findConfigs(o)
		for _, config := range e.configs[o] {
			if !slices.Contains(objects, config) {
				objects = append(objects, config)
			}
		}
	}
	objects = slices.DeleteFunc(objects, func(o *compare.DeployedObject) bool {
		return findUncheckable(o).ReasonCode != ""
	})

	isUnchanged := func(_ string, d compare.Difference) bool { return d.Action == diff.Unchanged }
	e.survey = &recipientSurvey{planner: c.planner, needsReadyPod: true, runs: isUnchanged}
	err := e.survey.read(ctx, objects)
	if err != nil {
		return nil, err
	}
	e.hasFailedElsewhere, err = c.findFailuresOfOtherGroups(ctx)
	if err != nil {
		return nil, err
	}
	// Read this last, because the agent of a recipient may have revealed a database restore.
	e.restoredAt, err = c.Comparer.DesiredState.RestoredAt(ctx)
	if err != nil {
		return nil, err
	}

	problems := map[*compare.DeployedObject]rollout.Problem{}
	for _, o := range c.missedAnywhere {
		problems[o] = c.findReasonNotToCopy(o, e)
	}
	return problems, nil
}

// copyEvidence is what one check has read.
type copyEvidence struct {
	survey *recipientSurvey
	// configs has the ConfigMaps and Secrets that each workload uses.
	configs            map[*compare.DeployedObject][]*compare.DeployedObject
	hasFailedElsewhere map[*compare.DeployedObject]bool
	restoredAt         int64
}

// findReasonNotToCopy returns the zero Problem only if at least one recipient runs an object, and no readable one
// lacks it or has changed it. A member that has changed a workload's configuration does not run that workload either.
func (c *copyCheck) findReasonNotToCopy(o *compare.DeployedObject, e copyEvidence) rollout.Problem {
	if problem := findUncheckable(o); problem.ReasonCode != "" {
		return problem
	}

	name := formatKey(o.Key)
	disagreement := e.survey.findDisagreement(o, e.configs[o]...)
	switch {
	case c.record.HasFailedEverywhere(o.Key):
		return rollout.Problemf(reasoncode.ReleaseFailed, "no member has passed the checks of %s", name)
	case c.record.PredatesRestore(o.Version(), e.restoredAt):
		return rollout.Problemf(reasoncode.DatabaseRestored, "the database was restored after the deploy of %s", name)
	case disagreement.ReasonCode != "":
		return disagreement
	case e.hasFailedElsewhere[o]:
		return rollout.Problemf(reasoncode.FailedInOtherGroup, "%s failed its checks in another group", name)
	case !e.survey.isConfirmed[o]:
		return rollout.Problemf(reasoncode.NoMemberAvailable,
			"no other member that runs %s can be read, or none has a ready pod", name)
	}
	return rollout.Problem{}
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
		problem := problems[applicationOf(it.Object)]
		if !it.hasProblem() && problem.ReasonCode != "" {
			it.problem = problem
			c.lease.skipReason = cmp.Or(c.lease.skipReason, problem.Reason)
		}
	}
	return nil
}

// findMemberObstacle returns why a member must not get an object that the recipients run.
func (c *copyCheck) findMemberObstacle(ctx context.Context, account string,
	o *compare.DeployedObject) rollout.Problem {
	gap := c.gaps[account][o.Key]
	_, isLeased := c.lease.gaps[account][o.Key]
	needsManualSync := gap.Blocker.Code != "" || gap.DeployerID == ""
	if !isLeased && gap.Kind == delivery.Missed && needsManualSync {
		return rollout.Problemf(reasoncode.Blocked, "%s of the same application is not synced", formatKey(o.Key))
	}

	// An override for a new member can be added only after the deploy, and the default may be wrong for that member.
	name := c.Comparer.DesiredState.FindNewOverride(ctx, c.spec, o.Object, account)
	if name != "" && !gap.WasTargeted {
		return rollout.Problemf(reasoncode.ValuesNotDeployed, "its override of the value %q has not been deployed",
			name)
	}
	return rollout.Problem{}
}
