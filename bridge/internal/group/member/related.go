package member

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/related"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Related returns a reader for the objects in a member on which the health of another object depends.
func (c Client) Related(ctx context.Context, member string) related.Reader {
	c = c.WithTimeout(ReadTimeout).WithRepeatedReads()
	return func(op *linkv1.Operation) (*linkv1.Outcome, []byte, error) {
		op.Caller = CallerOf(ctx)
		a := c.Read(ctx, member, op)
		if a.Truncated {
			return nil, nil, ErrOutputTooLong
		}
		return a.Outcome, a.Output, a.Err
	}
}
