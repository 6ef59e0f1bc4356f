package group

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const syncVerb = "sync"

// Errors for a group or a member that does not exist.
var (
	ErrNoGroup  = errors.New("no such group")
	ErrNoMember = errors.New("not a member of group")
)

// Syncer rolls out the desired state of a group to the members that lack it.
type Syncer struct {
	Directory    *Directory
	Pool         *Pool
	DesiredState *DesiredState
	Deployer     *Deployer
	// Jobs runs the syncs of Start. If the bridge shuts down, their rollouts stop, like that of a canceled command.
	Jobs *jobRunner
	Log  *slog.Logger
}

// SyncResult is the result of Sync.
type SyncResult struct {
	Accounts []AccountSyncResult
	// ObjectCount counts the objects in the desired state, including the outdated ones.
	ObjectCount int
	// OutdatedKeys lists the keys of the objects that were skipped because their stored state may be out of date.
	OutdatedKeys []string
	// OutdatedCauses has the cause and the next step for each outdated key that a recent rollout explains.
	OutdatedCauses map[string]string
	// Error explains why the sync's rollout did not succeed. It is empty on success.
	Error string
}

// AccountSyncResult is the result of a sync for one account.
type AccountSyncResult struct {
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
	Problem string
}

// Sync rolls out the group's desired state to the accounts that are out of sync. If accounts is empty, it syncs all
// members. If dryRun is true, it only validates the changes with a server-side dry run.
func (sy *Syncer) Sync(ctx context.Context, canView Visibility, name string, accounts []string,
	dryRun bool) (SyncResult, error) {
	return sy.sync(ctx, canView, name, accounts, dryRun, func(string) {})
}

// sync implements Sync. It calls onStarted once its rollout is in the journal.
func (sy *Syncer) sync(ctx context.Context, canView Visibility, name string, accounts []string, dryRun bool,
	onStarted func(rolloutID string)) (SyncResult, error) {
	spec, members, err := sy.Directory.requireMembers(name, accounts)
	if err != nil {
		return SyncResult{}, err
	}
	req := syncRequest{planSet: newPlanSet(spec, nil), id: rand.Text(), requestedAt: time.Now(), dryRun: dryRun}
	req.onRecorded = func() { onStarted(req.id) }
	req.members = slices.DeleteFunc(slices.Clone(members), func(member string) bool {
		return len(accounts) > 0 && !slices.Contains(accounts, member)
	})
	s, err := sy.planSync(ctx, name, members, req.members)
	if err != nil {
		return SyncResult{}, err
	}
	res := SyncResult{ObjectCount: len(s.objects) + len(s.outdatedKeys), OutdatedKeys: s.outdatedKeys,
		OutdatedCauses: sy.DesiredState.explainOutdated(ctx, canView, name, s.markedKeys)}
	for _, member := range req.members {
		synced, p, err := s.planMember(ctx, member, req.id)
		if err != nil {
			return SyncResult{}, err
		}
		res.Accounts, req.plans[member] = append(res.Accounts, synced), p
	}
	outcome, err := sy.Deployer.runSync(ctx, req)
	if err != nil {
		return SyncResult{}, err
	}
	res.Error = outcome.errorMessage
	setObjectProblems(res.Accounts, outcome)
	return res, ctx.Err()
}

// setObjectProblems sets the Problem of each object that was not synced to a member. It uses the redacted reasons,
// because the caller of a sync did not supply the manifests and must not see their content.
func setObjectProblems(accounts []AccountSyncResult, outcome syncOutcome) {
	for _, account := range accounts {
		i := slices.IndexFunc(outcome.members, func(m rollout.Member) bool { return m.Name == account.Account })
		if i < 0 || outcome.members[i].Phase == rollout.Healthy || outcome.members[i].Phase == rollout.Applied {
			continue
		}
		m, failedObject := outcome.members[i], outcome.failedObjectByMember[account.Account]
		for j := range account.OutOfSyncObjects {
			switch object := &account.OutOfSyncObjects[j]; {
			case object.Problem != "":
			case m.Phase == rollout.Pending:
				object.Problem = "not started"
			case failedObject == "" || failedObject == object.Key:
				object.Problem = cmp.Or(m.Reason, "not healthy yet")
			default:
				object.Problem = "blocked by " + failedObject
			}
		}
	}
}

// planMember returns the objects that are out of sync in a member, and the plan that syncs them.
func (s *syncPlanner) planMember(ctx context.Context, member, id string) (AccountSyncResult, memberPlan, error) {
	synced := AccountSyncResult{Account: member}
	var commands []*linkv1.Operation
	var unavailable *memberPlan
	for _, o := range s.objects {
		state, checked := o.stateByMember[member]
		if !checked || state.hasDesiredManifest {
			continue
		}
		synced.OutOfSyncObjects = append(synced.OutOfSyncObjects, OutOfSyncObject{Key: o.key, Missing: state.missing,
			Problem: state.problem})
		switch {
		case state.problem == "":
			objectCommands, err := o.syncCommands(state)
			if err != nil {
				return synced, memberPlan{}, err
			}
			commands = append(commands, objectCommands...)
		case !state.skipped && unavailable == nil:
			unavailable = &memberPlan{problem: problemf("%s: %s", o.key, state.problem),
				disconnected: state.disconnected}
		}
	}
	if unavailable != nil {
		return synced, *unavailable, nil
	}
	p, err := plan.New(commands, id, callerOf(ctx))
	return synced, memberPlan{Plan: p}, err
}

// syncCommands returns the operations that deploy the object to a member, using the same Spinnaker strategy as the
// pipeline stage that originally deployed it.
func (o *syncObject) syncCommands(state memberObjectState) (commands []*linkv1.Operation, err error) {
	op, ref := state.step.Op, o.step.Ref
	if usesSourceCapacity(o.step) && !state.missing {
		if op, err = plan.WithManifest(op, state.step.Manifest.WithReplicas(state.replicas)); err != nil {
			return nil, err
		}
	}
	if o.step.Manifest.Annotation("strategy.spinnaker.io/recreate") == "true" && !state.missing {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, IgnoreNotFound: true, Wait: true,
			GracePeriodSeconds: -1,
		}}})
	}
	commands = append(commands, op)
	if o.replicas != nil {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Replicas: *o.replicas,
		}}})
	}
	return commands, nil
}
