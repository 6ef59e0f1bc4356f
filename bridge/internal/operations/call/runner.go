package call

import (
	"context"
	"io"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Runner runs operations on the agents of accounts.
type Runner interface {
	// Run streams the operation's output to output, which is complete when Run returns. An error that guarantees that
	// the operation did not start has a NotStarted() bool method that returns true.
	Run(ctx context.Context, account string, op *linkv1.Operation, mutation bool, output io.Writer) (*linkv1.Outcome,
		error)
}

// ReadScope describes whose state a planning read on a group returns.
type ReadScope int

// The scopes of a planning read.
const (
	// MemberRead is served by the member that the plan is for.
	MemberRead ReadScope = iota
	// SharedRead has the same result for all members.
	SharedRead
	// NeedsMember was not run, because the plan is not for one member.
	NeedsMember
)
