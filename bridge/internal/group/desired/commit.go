package desired

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	"github.com/fairlead/fairlead/internal/glob"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file stores the changes of a successful rollout.

// commit describes a rollout that has ended. It has everything that a transaction needs from other packages.
type commit struct {
	*Update

	delivery   delivery.Rollout
	pipelineID string
	// plan is the plan of a member that has the change, and is empty if there is none.
	plan *plan.Plan
	jobs []plan.Step
	// results is nil unless the rollout is a patch, or follows a patch or a scale.
	results memberResults
	// missedLabels has the labels of the members that missed the rollout. It is nil if the values are unknown.
	missedLabels map[string]map[string]string
}

func (u *Update) newCommit(ctx context.Context) commit {
	caller := call.CallerOf(ctx)
	return commit{
		Update:       u,
		pipelineID:   journal.PipelineID(caller.Execution),
		plan:         u.findAppliedPlan(),
		jobs:         u.findJobs(),
		missedLabels: u.findMissedLabels(ctx),
		delivery:     delivery.Rollout{ID: u.RolloutID, Members: u.Rollout.Members, Deployer: u.newDeployer(caller)},
	}
}

// findAppliedPlan returns the plan of the first member that has the change, or an empty plan.
func (u *Update) findAppliedPlan() *plan.Plan {
	for _, m := range u.Rollout.Members {
		p := u.Plans[m.Name].Plan
		if p != nil && m.Changed && m.Phase != rollout.Failed {
			return p
		}
	}
	return &plan.Plan{}
}

// findJobs returns the verification Jobs without values. It prefers those of the first member that has succeeded.
func (u *Update) findJobs() (jobs []plan.Step) {
	for _, m := range slices.Backward(u.Rollout.Members) {
		p := u.Plans[m.Name].Plan
		if p == nil {
			continue
		}
		if m.HasSucceeded() || jobs == nil {
			jobs = p.Unsubstituted().Verifications
		}
	}
	return jobs
}

// findMissedLabels returns the value of commit.missedLabels.
func (u *Update) findMissedLabels(ctx context.Context) map[string]map[string]string {
	labels := map[string]map[string]string{}
	for _, m := range slices.Backward(u.Rollout.Members) {
		if !m.HasSucceeded() {
			account, _ := u.State.Directory.Accounts.Find(ctx, m.Name)
			labels[m.Name] = account.Labels
		}
	}

	currentValues := func(member string) substitution.Lookup { return u.State.Directory.LookupFor(ctx, u.Spec, member) }
	if u.Values != nil && !u.Values.Matches(currentValues) {
		return nil // The values or labels have changed during the rollout.
	}
	return labels
}

// newDeployer returns the caller with the permissions that an automatic sync may use.
func (u *Update) newDeployer(caller call.Caller) delivery.Deployer {
	var declarations []*linkv1.Account
	for _, m := range u.State.Directory.Members(u.Spec) {
		if _, isPlanned := u.Plans[m.Declaration.GetName()]; isPlanned {
			declarations = append(declarations, m.Declaration)
		}
	}

	d := delivery.NewDeployer(caller.User, caller.Access, declarations)
	// Without Fiat, the list has every account of the installation that the user can deploy to.
	d.Accounts = slices.DeleteFunc(d.Accounts, func(name string) bool { return !glob.MatchAny(u.Spec.Accounts, name) })
	d.IsTeam = caller.IsTeam
	return d
}

// Commit stores the changes of a successful rollout, and which members have received them. It is idempotent.
func (u *Update) Commit(ctx context.Context) (err error) {
	c := u.newCommit(ctx)
	c.results, err = u.loadResults(ctx)
	if err != nil {
		return err
	}

	keys := u.keys()
	for _, step := range c.plan.Steps {
		keys = append(keys, c.findSelectorSources(step)...)
	}
	return u.State.update(ctx, u.Spec.Name, keys, c.store)
}

func (c commit) store(tx transaction) (err error) {
	for i, step := range c.plan.Steps {
		if isStorable(step) {
			err = cmp.Or(err, c.storeDeploy(tx, step, i))
		}
	}
	c.storeDeletes(tx)
	if c.Action == history.Deploy {
		return err
	}

	for _, key := range c.keys() {
		if _, exists := tx.Objects[key]; exists {
			err = cmp.Or(err, c.storeChange(tx, key))
		}
	}
	return err
}

// storeDeploy records the deploy of an object. The object stays outdated unless its manifest suits every member.
func (c commit) storeDeploy(tx transaction, step plan.Step, position int) error {
	key := step.Ref.Key()
	shared, isTemplate, err := c.desiredStep(step)
	e := c.findEvidence(tx, key)
	var k kept
	var failed []delivery.FailedStage
	if err == nil && c.canSyncRepeat(tx, step, shared) {
		r := release{RolloutID: c.RolloutID, PipelineID: c.pipelineID, Position: position,
			op: shared.Op, isTemplate: isTemplate, LiveNamespace: c.findLiveNamespace(key)}
		r.Later, failed = c.keepFailedStages(tx, shared)
		r.stage, err = c.stageOf(&plan.Plan{Steps: []plan.Step{shared}, Verifications: c.jobsOf(step)})
		k = c.findKept(tx, shared, isTemplate, e)
		err = cmp.Or(err, c.putDeploy(tx, key, r, k))
	}

	tx.record.RecordDeploy(c.delivery, key, step.Manifest.IsVersioned(), k.forRecord(e))
	for _, s := range failed {
		tx.record.RecordVerification(delivery.Verification{Jobs: s.Jobs,
			Rollout: delivery.Rollout{ID: s.RolloutID, Members: c.Rollout.Members}}, key)
	}
	return err
}

// putDeploy stores the release of a deploy with what that deploy has kept.
func (c commit) putDeploy(tx transaction, key string, r release, k kept) error {
	row := store.GroupObject{Object: key, User: c.User, AppliedAt: tx.UpdatedAt, Replicas: k.replicas}
	if len(k.unstoredPaths) > 0 {
		row.UntrackedChangeCount = 1 // A sync would leave a member without fields that the others have.
	}
	r, err := k.addTo(r)
	return cmp.Or(err, tx.putRelease(row, r))
}

// canSyncRepeat reports whether a sync can repeat a step in any member. shared is the result of desiredStep.
func (c commit) canSyncRepeat(tx transaction, step, shared plan.Step) bool {
	if shared.Op == nil {
		return false // The members have no common manifest.
	}
	if step.Op.GetCreate() != nil {
		return false // A create fails if the object exists.
	}
	return !slices.ContainsFunc(c.findSelectorSources(step), tx.mayHaveSelectorValues)
}

// jobsOf returns the verification Jobs that are stored with the manifest of a step. If the rollout has workloads, only
// they get the Jobs, so that a shared Namespace or ConfigMap does not keep those of a workload that is long gone.
func (c commit) jobsOf(step plan.Step) []plan.Step {
	if len(c.jobs) == 0 {
		return nil
	}
	if !deploysWorkload(step) && slices.ContainsFunc(c.plan.Steps, deploysWorkload) {
		return nil
	}
	return c.jobs
}

// findLiveNamespace returns the namespace that all members have assigned to an object, or nil.
func (c commit) findLiveNamespace(key string) (namespace *string) {
	for _, m := range c.Detail.Members {
		o, _ := m.FindObject(key)
		if o.FingerprintAfter == nil {
			continue // The rollout has not written the object in this member.
		}
		if namespace != nil && *namespace != o.Ref.Namespace {
			return nil
		}
		namespace = &o.Ref.Namespace
	}
	return namespace
}

func deploysWorkload(step plan.Step) bool { return step.Manifest != nil && step.Ref.IsController() }

// stageOf returns the Jobs of a plan, and the values that the plan uses.
func (c commit) stageOf(p *plan.Plan) (s stage, err error) {
	for _, job := range p.Verifications {
		op, err := job.VerificationCommand()
		if err != nil {
			return s, err
		}
		content, err := proto.Marshal(op)
		if err != nil {
			return s, err
		}
		s.Jobs = append(s.Jobs, content)
	}
	if c.Values == nil {
		return s, nil
	}

	template, err := substitution.Parse(p, c.Spec)
	s.HasPlaceholders = template != nil
	if s.HasPlaceholders && c.missedLabels != nil {
		s.Values = substitution.NewDefinitions(c.Spec, template.References(), c.missedLabels)
	}
	return s, err
}
