// Package dispatch decides what serves a name: the router, for a single account, or the attached Groups.
//
// Invariants:
//   - Groups receives only the commands and status reads for the name of a group.
//   - A change to a frozen group never reaches Groups. The router rejects it, as it does for a frozen account.
//   - An account hides a group with the same name.
package dispatch

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/annotations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// HealthChecker reads a resource together with its health.
type HealthChecker interface {
	// CheckHealth runs op, which is a Get, and writes one object to output. While the resource is progressing, it waits
	// for up to holdTimeout. The health is nil if there is nothing to add to Clouddriver's status.
	CheckHealth(ctx context.Context, name string, op *linkv1.Operation, holdTimeout time.Duration,
		output io.Writer) (*linkv1.Outcome, *clouddriverv1.Health, error)
}

// Groups serves the names that represent several accounts.
type Groups interface {
	call.Runner
	HealthChecker

	// IsGroup reports whether the commands for a name go to a group.
	IsGroup(name string) bool
	// FindGroup returns the account that represents a group in Clouddriver.
	FindGroup(name string) (call.Account, bool)
	// ListGroups returns the accounts that represent groups, and the names of those that Clouddriver must not list.
	// A group with the name of an account is in neither result.
	ListGroups() (visible []call.Account, hidden []string)
	// PlanningRead runs a read that Clouddriver makes while the plugin plans an operation on a group.
	PlanningRead(ctx context.Context, name string, planning *clouddriverv1.Planning, op *linkv1.Operation,
		output io.Writer) (*linkv1.Outcome, call.ReadScope, error)
}

// Dispatcher serves Clouddriver's account list, commands and status reads. Its fields must not change after the first
// call.
type Dispatcher struct {
	// Accounts, Router and Checker serve single accounts.
	call.Accounts

	Router  call.Runner
	Checker HealthChecker
	// CheckFreeze returns an error if an account or group is frozen.
	CheckFreeze func(name string) error
	// Groups may be nil.
	Groups Groups
}

// IsGroup reports whether the commands for a name go to a group.
func (d *Dispatcher) IsGroup(name string) bool { return d.Groups != nil && d.Groups.IsGroup(name) }

// Run implements call.Runner for single accounts and groups.
func (d *Dispatcher) Run(ctx context.Context, name string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	guard := annotations.Guard{Next: d.runnerFor(name, opts), IsGroup: d.IsGroup}
	return guard.Run(ctx, name, op, opts, output)
}

func (d *Dispatcher) runnerFor(name string, opts call.Options) call.Runner {
	if opts.IsMutation && d.CheckFreeze(name) != nil {
		return d.Router // The router rejects the change, and records that in the operation history.
	}
	if d.IsGroup(name) {
		return d.Groups
	}
	return d.singleAccounts()
}

// WithoutGroups returns a runner that treats every name as a single account.
func (d *Dispatcher) WithoutGroups() call.Runner { return annotations.Guard{Next: d.singleAccounts()} }

func (d *Dispatcher) singleAccounts() call.Runner {
	return namespaces.Guard{Next: d.Router, Accounts: d.Accounts}
}

// CheckHealth implements HealthChecker for single accounts and groups.
func (d *Dispatcher) CheckHealth(ctx context.Context, name string, op *linkv1.Operation, holdTimeout time.Duration,
	output io.Writer) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	if d.IsGroup(name) {
		return d.Groups.CheckHealth(ctx, name, op, holdTimeout, output)
	}
	return d.Checker.CheckHealth(ctx, name, op, holdTimeout, output)
}

// PlanningRead passes a read of the plugin's planner to Groups.
func (d *Dispatcher) PlanningRead(ctx context.Context, name string, planning *clouddriverv1.Planning,
	op *linkv1.Operation, output io.Writer) (*linkv1.Outcome, call.ReadScope, error) {
	if d.Groups == nil {
		return nil, call.ReadScopeMember, errors.New("this bridge does not serve groups")
	}
	return d.Groups.PlanningRead(ctx, name, planning, op, output)
}
