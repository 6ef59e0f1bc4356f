package compare

import (
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file lists objects for previews and drift checks within a fixed amount of memory. The lists of all comparisons
// share limits.ObjectBytes. A list that does not fit is repeated with a buffer of its own, one list at a time. These
// lists do not count toward the limit of package query, so that a diff cannot make the read of a pipeline fail.

// forEachObject calls visit for each object of a kind in a namespace. visit must keep only what it needs of an object.
func (c *memberComparison) forEachObject(kind, namespace string, visit func(plan.Object)) member.Result {
	op := &linkv1.Operation{Caller: member.CallerOf(c.ctx),
		Operation: &linkv1.Operation_List{List: &linkv1.List{Kinds: []string{kind}, Namespace: namespace}}}
	shared := c.comparer
	result := c.visitList(op, member.NewBuffer(&shared.listBytes, limits.ObjectBytes), visit)
	if !result.Truncated {
		return result
	}
	if err := shared.comparisonListSlot.Acquire(c.ctx, 1); err != nil {
		return member.Result{Member: c.member, Err: err}
	}
	defer shared.comparisonListSlot.Release(1)
	return c.visitList(op, member.NewObjectBuffer(), visit)
}

// visitList runs a list and decodes one object at a time. The result has no output, because its memory is released.
func (c *memberComparison) visitList(op *linkv1.Operation, buffer *member.Buffer,
	visit func(plan.Object)) member.Result {
	result := c.client.RunWithReadTimeout(c.ctx, c.member, op, buffer)
	defer buffer.SharedByteCount.Add(-int64(len(result.Output)))
	if result.IsNotFound() {
		return member.Success(c.member)
	}
	return result.VisitItems(visit)
}
