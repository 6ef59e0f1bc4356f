package namespaces

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ErrDenied means that a command leaves the namespaces to which its caller is limited.
var ErrDenied = errors.New("the command was not run")

// Guard is a call.Runner for single accounts that rejects the commands that RejectCommand rejects.
type Guard struct {
	Next     call.Runner
	Accounts call.Accounts
}

// Run implements call.Runner.
func (g Guard) Run(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	if err := RejectCommand(ctx, g.Accounts, []string{account}, op, opts.IsMutation); err != nil {
		return nil, err
	}
	return g.Next.Run(ctx, account, op, opts, output)
}

// RejectCommand returns ErrDenied if the caller has a team role and a command leaves the namespaces of any named
// account. Otherwise it returns nil.
func RejectCommand(ctx context.Context, accounts call.Accounts, names []string, op *linkv1.Operation,
	isMutation bool) error {
	if !call.CallerOf(ctx).IsTeam {
		return nil
	}
	for _, name := range names {
		err := fmt.Errorf("cannot check the namespaces of account %q: account not found", name)
		if account, found := accounts.Find(ctx, name); found {
			err = checkCommand(account, op, isMutation)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDenied, err)
		}
	}
	return nil
}
