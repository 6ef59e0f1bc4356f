package fleet

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/execute"
	"github.com/fairlead/fairlead/internal/inheritance"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxConcurrentCheckRequests limits the concurrent access reviews or dry runs of one handover check.
const maxConcurrentCheckRequests = 4

// checkTarget is the account of a handover check.
type checkTarget struct {
	account  config.Account
	cluster  *cluster.Cluster
	executor *execute.Executor
}

// CheckHandover reports how the agent would serve an account, whether or not a bridge has accepted the account. It
// changes neither the cluster nor the list of served accounts.
func (f *Fleet) CheckHandover(ctx context.Context, check *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
	if check.GetAssign() == nil {
		target, err := f.findCheckTarget(check.GetAccount(), check.GetInherited())
		if err != nil {
			return nil, err
		}
		return target.run(ctx, check)
	}

	target, err := f.newTemporaryTarget(ctx, check.GetAssign())
	if err != nil {
		return nil, err
	}
	defer target.cluster.Close()
	return target.run(ctx, check)
}

// findCheckTarget returns a configured account, or an error if it cannot inherit the given settings. The target needs
// none of those settings, because access reviews and dry runs specify their own namespaces and kinds.
func (f *Fleet) findCheckTarget(name string, inherited *linkv1.Account) (*checkTarget, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if problem := f.rejectedAccounts[name]; problem != "" {
		return nil, fmt.Errorf("the account's configuration is invalid: %s", problem)
	}
	m := f.accounts[name]
	if m == nil {
		return nil, errors.New("the account is not in the agent configuration")
	}
	if m.executor == nil {
		return nil, fmt.Errorf("the agent has not loaded the account: %s", f.describeProblems(m))
	}
	if _, err := m.configured.Inherit(inherited); err != nil {
		return nil, err
	}
	return &checkTarget{account: m.config, cluster: m.cluster, executor: m.executor}, nil
}

// newTemporaryTarget loads a dynamic account without serving it. The caller must close the target's cluster.
func (f *Fleet) newTemporaryTarget(ctx context.Context, assign *linkv1.Assign) (*checkTarget, error) {
	f.mu.Lock()
	cfg := f.cfg
	settings := f.settings
	f.mu.Unlock()

	account, err := parseAssignment(cfg, assign)
	if err != nil {
		return nil, err
	}
	opts, err := f.loadDynamicCredentials(ctx, account, settings)
	if err != nil {
		return nil, err
	}
	c, err := cluster.New(account, opts)
	if err != nil {
		return nil, err
	}
	return &checkTarget{account: account, cluster: c, executor: f.newExecutor(c, settings, f.log)}, nil
}

func (t *checkTarget) run(ctx context.Context, check *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
	if err := t.cluster.Identify(ctx); err != nil {
		return nil, fmt.Errorf("cannot identify the cluster at %s: %w", t.cluster.Server(), err)
	}
	denied, err := t.findDenied(ctx, check.GetAccess())
	if err != nil {
		return nil, err
	}
	return &linkv1.HandoverCheckResult{
		Declaration: inheritance.Apply(newDeclaration(t.account, t.cluster), check.GetInherited()),
		Denied:      denied,
		DryRuns:     t.dryRunAll(ctx, check.GetResources()),
	}, nil
}

func (t *checkTarget) findDenied(ctx context.Context, reviews []*linkv1.Access) ([]*linkv1.Access, error) {
	isAllowed := make([]bool, len(reviews))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentCheckRequests)
	for i, access := range reviews {
		group.Go(func() (err error) {
			isAllowed[i], err = t.executor.IsAllowed(ctx, access, "")
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	var denied []*linkv1.Access
	for i, access := range reviews {
		if !isAllowed[i] {
			denied = append(denied, access)
		}
	}
	return denied, nil
}

func (t *checkTarget) dryRunAll(ctx context.Context, resources []*linkv1.DeployedResource) []*linkv1.DryRunResult {
	results := make([]*linkv1.DryRunResult, len(resources))
	var group errgroup.Group
	group.SetLimit(maxConcurrentCheckRequests)
	for i, resource := range resources {
		group.Go(func() error {
			results[i] = t.executor.DryRunRedeploy(ctx, resource)
			return nil
		})
	}
	_ = group.Wait() // Each result describes its own failure.
	return results
}
