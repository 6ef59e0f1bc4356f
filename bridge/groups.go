package bridge

import (
	"context"
	"io"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/group"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newGroups puts the configured groups between Clouddriver and the accounts.
func (b *Bridge) newGroups() *group.Groups {
	return group.New(group.Options{
		Accounts:     pluginAccounts{b.registry, b.policy, b.dynamic.Leaves, b.dynamic.Labels},
		Runner:       b.runner,
		Rules:        b.groupRules.All,
		Brake:        b.brake,
		Journal:      b.store,
		DesiredState: b.store,
		Frozen:       b.freezes.Describe,
		Sealer:       b.key,
		Processes: func(account string) (processes []string) {
			for _, s := range slices.Concat(b.directory.Here(account), b.directory.Elsewhere(account)) {
				processes = append(processes, s.Instance)
			}
			slices.Sort(processes)
			return slices.Compact(processes)
		},
		Bridge:  b.cfg.Name,
		Metrics: b.metrics,
		Log:     b.log,
	})
}

// everyAccount is what Spinnaker has of this bridge's accounts, groups included.
type everyAccount struct {
	*accounts.Registry

	groups *group.Groups
}

func (e everyAccount) List() (all []accounts.Account, revision string, complete bool) {
	all, revision, complete = e.Registry.List()
	all = slices.Clone(all)
	for _, g := range e.groups.Own() {
		all = append(all, accounts.Account{Declared: g.Declared})
	}
	return all, revision, complete
}

// thawed lets groups do what no freeze refuses. A group that is frozen itself is refused by the router, which notes it.
type thawed struct {
	groups, router call.Runner
	refusal        func(account string) error
}

// Run implements call.Runner.
func (t thawed) Run(ctx context.Context, account string, op *linkv1.Operation, mutation bool,
	output io.Writer) (*linkv1.Outcome, error) {
	if mutation && t.refusal(account) != nil {
		return t.router.Run(ctx, account, op, mutation, output)
	}
	return t.groups.Run(ctx, account, op, mutation, output)
}
