package call

import (
	"context"
	"io"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Runner runs operations on the agents of accounts.
type Runner interface {
	// Run runs one operation and streams its output to output. All output has been written when Run returns. If the
	// operation certainly did not start, the error has a NotStarted() bool method that returns true.
	Run(ctx context.Context, account string, op *linkv1.Operation, opts Options, output io.Writer) (*linkv1.Outcome,
		error)
}

// Options describes how a Runner runs one operation. The zero value is an ordinary read.
type Options struct {
	// IsMutation is true if the operation may change the cluster.
	IsMutation bool
	// OperationID is empty for a new ID. An agent process that has already seen a mutation with this ID returns the
	// earlier result instead of running the mutation, so another operation must never reuse it.
	OperationID string
	// Session is the ID of the agent session that must run the operation, or "" for any session of the account.
	Session string
	// Group is the group through which the operation reaches its account, or "".
	Group string
	// IsPreview is true for a dry run that no change follows, so that a freeze allows it.
	IsPreview bool
	// IgnoresFreeze is true for a change that ends an agent upgrade from before the freeze.
	IgnoresFreeze bool
	// IsRepeatedRead is true if a read repeats one that is already recorded. It is omitted from the operation history,
	// and from the duration metrics, which its wait would distort.
	IsRepeatedRead bool
	Resumption     Resumption
	// OnRolloutStarted receives the ID of the rollout if a command starts one. It may be nil.
	OnRolloutStarted func(id string)
}

// Resumption lets a client resume a command after the response was interrupted.
type Resumption struct {
	// Token identifies the command to resume. An earlier attempt passed it to SendToken. It is empty for a new command.
	Token string
	// SendToken sends the client the token with which it can resume the command. It is nil if the client cannot resume.
	SendToken func(resume string)
}

// ReadScope describes which members a planning read applies to. A planning read is a read that Clouddriver runs on a
// group while it plans an operation.
type ReadScope int

// The scopes of a planning read.
const (
	// ReadScopeMember means that the read ran on the member that is being planned.
	ReadScopeMember ReadScope = iota
	// ReadScopeMerged means that the result is merged from all members and is the same for every plan.
	ReadScopeMerged
	// ReadScopeMemberRequired means that the read did not run, because it needs a specific member and the plan names
	// none.
	ReadScopeMemberRequired
)
