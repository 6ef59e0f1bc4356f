package accountsapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"
)

// RemovalChecker guards the procedures that free an account's name.
type RemovalChecker interface {
	// CheckRemoval returns the reason why no user may remove or release an account now, or "".
	CheckRemoval(ctx context.Context, name string) (reason string, err error)
}

func checkRemoval(ctx context.Context, checker RemovalChecker, name string) error {
	reason, err := checker.CheckRemoval(ctx, name)
	if err != nil {
		return removalError(err)
	}
	if reason != "" {
		return connect.NewError(connect.CodeFailedPrecondition, errors.New(reason))
	}
	return nil
}
