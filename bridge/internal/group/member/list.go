package member

import (
	"context"
	"sync/atomic"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxSmallListBytes is the size up to which all members may hold a list at the same time.
	maxSmallListBytes = 256 << 10
	// maxLargeLists limits the larger lists that all rollbacks of a bridge hold at the same time.
	maxLargeLists = 4
)

// ListObjects lists the objects of ref's kind in ref's namespace. An unknown kind has no objects.
func (c Client) ListObjects(ctx context.Context, member string, ref plan.Ref, selector string) ([]plan.Object,
	Result) {
	list, a := c.readObject(ctx, member, &linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{
		Kinds: []string{ref.Kind}, Namespace: ref.Namespace, LabelSelector: selector}}})
	return list.ListField("items"), a
}

// VisitObjects calls visit for each object in a namespace that matches a query. It succeeds only if the list is
// complete. Queries name built-in kinds, so an unknown kind is a failure too.
func (c Client) VisitObjects(ctx context.Context, member, namespace string, q rollback.Query,
	visit func(plan.Object)) Result {
	result := c.List(ctx, member, namespace, q, maxSmallListBytes)
	if result.Truncated {
		// Wait for capacity before the slot, because some callers already have capacity when they wait for a slot.
		c, release, err := c.Admit(ctx, member)
		if err != nil {
			return Result{Err: err}
		}
		defer release()
		select {
		case c.pool.largeListSlots <- struct{}{}:
			defer func() { <-c.pool.largeListSlots }()
		case <-ctx.Done():
			return Result{Err: ctx.Err()}
		}
		result = c.List(ctx, member, namespace, q, limits.ObjectBytes)
	}
	return result.VisitItems(visit)
}

// List returns up to maxBytes of the JSON list of the objects in a namespace that match a query.
func (c Client) List(ctx context.Context, member, namespace string, q rollback.Query, maxBytes int64) Result {
	op := &linkv1.Operation{Caller: CallerOf(ctx), Operation: &linkv1.Operation_List{List: &linkv1.List{
		Kinds: []string{q.Kind}, Namespace: namespace, LabelSelector: q.LabelSelector, FieldSelector: q.FieldSelector}}}
	return c.WithTimeout(ReadTimeout).RunWithBuffer(ctx, member, op, NewBuffer(new(atomic.Int64), maxBytes))
}
