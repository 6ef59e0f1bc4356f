package syncer

import (
	"cmp"
	"context"
	"crypto/rand"
	"log/slog"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/deploy"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Syncer rolls out the desired state of a group to the members that lack it.
type Syncer struct {
	Directory    *registry.Directory
	Pool         *member.Pool
	DesiredState *desired.State
	Deployer     *deploy.Deployer
	// Jobs runs the syncs of Start. If the bridge shuts down, their rollouts stop, like that of a canceled command.
	Jobs *job.Runner
	Log  *slog.Logger
}

// Result is the result of Sync.
type Result struct {
	Accounts []AccountResult
	// ObjectCount counts the objects in the desired state, including the outdated ones.
	ObjectCount int
	// OutdatedKeys lists the keys of the objects that were skipped because their stored state may be out of date.
	OutdatedKeys []string
	// OutdatedCauses has the cause and the next step for each outdated key that a recent rollout explains.
	OutdatedCauses map[string]string
	// Error explains why the sync's rollout did not succeed. It is empty on success.
	Error     string
	ErrorCode reasoncode.Code
}

// AccountResult is the result of a sync for one account.
type AccountResult struct {
	Account string
	// OutOfSyncObjects lists the objects that differed from the desired state.
	OutOfSyncObjects []OutOfSyncObject
}

// OutOfSyncObject is an object that was missing from an account or had a different version.
type OutOfSyncObject struct {
	// Key identifies the object, such as "deployment/shop/web".
	Key     string
	Missing bool
	// Problem is why the object is still out of sync or is not healthy.
	Problem     string
	ProblemCode reasoncode.Code
}

// Sync rolls out the group's desired state to the accounts that are out of sync. If accounts is empty, it syncs all
// members. If dryRun is true, it only validates the changes with a server-side dry run.
func (sy *Syncer) Sync(ctx context.Context, visible registry.Visibility, name string, accounts []string,
	dryRun bool) (Result, error) {
	return sy.sync(ctx, visible, name, accounts, dryRun, func(string) {})
}

// sync implements Sync. It calls onStarted once its rollout is in the journal.
func (sy *Syncer) sync(ctx context.Context, visible registry.Visibility, name string, accounts []string, dryRun bool,
	onStarted func(rolloutID string)) (Result, error) {
	spec, members, err := sy.Directory.RequireMembers(name, accounts)
	if err != nil {
		return Result{}, err
	}
	req := deploy.SyncRequest{Set: planset.New(spec, nil), ID: rand.Text(), RequestedAt: time.Now(), DryRun: dryRun}
	req.OnRecorded = func() { onStarted(req.ID) }
	req.Members = slices.DeleteFunc(slices.Clone(members), func(account string) bool {
		return len(accounts) > 0 && !slices.Contains(accounts, account)
	})
	s, err := sy.planSync(ctx, name, members, req.Members)
	if err != nil {
		return Result{}, err
	}
	res := Result{ObjectCount: len(s.objects) + len(s.outdatedKeys), OutdatedKeys: s.outdatedKeys,
		OutdatedCauses: sy.DesiredState.ExplainOutdated(ctx, visible, name, s.markedKeys)}
	for _, account := range req.Members {
		synced, p, err := s.planMember(ctx, account, req.ID)
		if err != nil {
			return Result{}, err
		}
		res.Accounts, req.Plans[account] = append(res.Accounts, synced), p
	}
	outcome, err := sy.Deployer.RunSync(ctx, req)
	if err != nil {
		return Result{}, err
	}
	if res.Error = outcome.ErrorMessage; res.Error != "" {
		res.ErrorCode = outcome.OutcomeCode
	}
	setObjectProblems(res.Accounts, outcome)
	return res, ctx.Err()
}

// setObjectProblems sets the Problem of each object that was not synced to a member. It uses the redacted reasons,
// because the caller of a sync did not supply the manifests and must not see their content.
func setObjectProblems(accounts []AccountResult, outcome deploy.SyncOutcome) {
	for _, account := range accounts {
		i := slices.IndexFunc(outcome.Members, func(m rollout.Member) bool { return m.Name == account.Account })
		if i < 0 || outcome.Members[i].Phase == rollout.Healthy || outcome.Members[i].Phase == rollout.Applied {
			continue
		}
		m, failedObject := outcome.Members[i], outcome.FailedObjectByMember[account.Account]
		for j := range account.OutOfSyncObjects {
			switch object := &account.OutOfSyncObjects[j]; {
			case object.Problem != "":
			case m.Phase == rollout.Pending:
				object.ProblemCode, object.Problem = reasoncode.NotStarted, "not started"
			case failedObject == "" || failedObject == object.Key:
				object.ProblemCode = cmp.Or(m.ReasonCode, reasoncode.NotReady)
				object.Problem = cmp.Or(m.Reason, "not healthy yet")
			default:
				object.ProblemCode, object.Problem = reasoncode.Blocked, "blocked by "+failedObject
			}
		}
	}
}

// planMember returns the objects that are out of sync in a member, and the plan that syncs them.
func (s *planner) planMember(ctx context.Context, account, id string) (AccountResult, planset.MemberPlan, error) {
	synced := AccountResult{Account: account}
	var commands []*linkv1.Operation
	var unavailable *planset.MemberPlan
	for _, o := range s.objects {
		state, checked := o.stateByMember[account]
		if !checked || state.hasDesiredManifest {
			continue
		}
		synced.OutOfSyncObjects = append(synced.OutOfSyncObjects, OutOfSyncObject{Key: o.Key, Missing: state.missing,
			Problem: state.problem.Reason, ProblemCode: state.problem.ReasonCode})
		switch {
		case state.problem.ReasonCode == "":
			objectCommands, err := o.syncCommands(state)
			if err != nil {
				return synced, planset.MemberPlan{}, err
			}
			commands = append(commands, objectCommands...)
		case !state.skipped && unavailable == nil:
			unavailable = &planset.MemberPlan{
				Problem: rollout.Problemf(state.problem.ReasonCode, "%s: %s", o.Key, state.problem.Reason)}
		}
	}
	if unavailable != nil {
		return synced, *unavailable, nil
	}
	p, err := plan.New(commands, id, member.CallerOf(ctx))
	return synced, planset.MemberPlan{Plan: p}, err
}

// syncCommands returns the operations that deploy the object to a member, using the same Spinnaker strategy as the
// pipeline stage that originally deployed it.
func (o *syncObject) syncCommands(state memberObjectState) (commands []*linkv1.Operation, err error) {
	op, ref := state.step.Op, o.Step.Ref
	if plan.UsesSourceCapacity(o.Step) && !state.missing {
		if op, err = plan.WithManifest(op, state.step.Manifest.WithReplicas(state.replicas)); err != nil {
			return nil, err
		}
	}
	if o.Step.Manifest.Annotation("strategy.spinnaker.io/recreate") == "true" && !state.missing {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, IgnoreNotFound: true, Wait: true,
			GracePeriodSeconds: -1,
		}}})
	}
	commands = append(commands, op)
	if o.Replicas != nil {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Replicas: *o.Replicas,
		}}})
	}
	return commands, nil
}
