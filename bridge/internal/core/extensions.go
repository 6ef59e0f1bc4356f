package core

import (
	"context"

	"google.golang.org/grpc"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/dispatch"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
)

// This file is all that the core asks of the optional parts. It also uses dispatch.Groups, and the procedures in
// plugin/extensions.go. Each Attach method must be called before Run.

// GroupDefinitions lets the core keep accounts from taking the name of a group, or joining another team's group.
type GroupDefinitions interface {
	// Specs returns all definitions from memory.
	Specs() []groupspec.Spec
	// Refresh loads the definitions that other bridges have stored.
	Refresh(ctx context.Context) error
	// FindName returns the name of the group that matches name case-insensitively, or "".
	FindName(ctx context.Context, name string) (string, error)
}

// AttachGroups passes the names of groups, and the plugin's calls about rollouts, to an implementation.
func (c *Core) AttachGroups(definitions GroupDefinitions, groups dispatch.Groups, procedures plugin.GroupProcedures) {
	c.groups = definitions
	c.Dispatcher.Groups = groups
	c.Plugin.AttachGroups(procedures)
}

// Migrations answers the core's questions about accounts that had another owner.
type Migrations interface {
	// CheckDefinition returns the reason why a dynamic account does not match the built-in account that it would
	// replace, or else the placement of an agent that can serve it.
	CheckDefinition(ctx context.Context, request dynamic.ChangeRequest,
		definition *dynamic.Definition) (placement, reason string, err error)
	// IsSealed reports whether Clouddriver's stored account lacks its kubeconfig, and so cannot load.
	IsSealed(ctx context.Context, account string) (bool, error)
	// RegisterPeer adds services to the endpoint for other bridges.
	RegisterPeer(server grpc.ServiceRegistrar)
}

// AttachMigrations lets accounts move between Clouddriver's built-in provider and agents.
func (c *Core) AttachMigrations(migrations Migrations, procedures plugin.MigrationProcedures,
	selector plugin.AccountSelector) {
	c.migrations = migrations
	c.Plugin.AttachMigrations(procedures, selector)
}

// Monitor is the piece of the admin part that diagnoses the bridge. The core only passes its results on.
type Monitor interface {
	// PluginProblems returns the sentences that the plugin shows in Clouddriver's /health.
	PluginProblems() []string
	// PeerReport returns the problems that other bridges show for this bridge.
	PeerReport() []problem.Finding
}

// AttachMonitor reports a monitor's problems to the plugin and to other bridges.
func (c *Core) AttachMonitor(monitor Monitor) { c.monitor = monitor }

// absent stands in for each part that is not attached.
type absent struct{}

func (absent) Specs() []groupspec.Spec { return nil }

func (absent) Refresh(context.Context) error { return nil }

func (absent) FindName(context.Context, string) (string, error) { return "", nil }

func (absent) CheckDefinition(context.Context, dynamic.ChangeRequest, *dynamic.Definition) (string, string, error) {
	return "", "a built-in account has the same name, and this bridge cannot compare the two", nil
}

func (absent) IsSealed(context.Context, string) (bool, error) { return false, nil }

func (absent) RegisterPeer(grpc.ServiceRegistrar) {}

func (absent) PluginProblems() []string { return nil }

func (absent) PeerReport() []problem.Finding { return nil }
