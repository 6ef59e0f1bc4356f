package operations

import (
	"context"
	"sync"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxCachedDescriptions limits the entries of a descriptionCache. Further operations are parsed each time.
const maxCachedDescriptions = 256

// descriptionCache holds the descriptions of operations with manifests, which are slow to parse.
type descriptionCache struct {
	mu          sync.Mutex
	byOperation map[*linkv1.Operation]*operationDescription
}

type descriptionCacheKey struct{}

// WithDescriptionCache returns a context with which the manifests of an operation are parsed only once for the history,
// even if the operation runs on many accounts. The caller must not modify an operation that it has run.
func WithDescriptionCache(ctx context.Context) context.Context {
	return context.WithValue(ctx, descriptionCacheKey{},
		&descriptionCache{byOperation: map[*linkv1.Operation]*operationDescription{}})
}

// describe returns the description of an operation. The cache may be nil.
func (c *descriptionCache) describe(op *linkv1.Operation) *operationDescription {
	if inner := op.GetRehearsal().GetOperation(); inner != nil {
		// A dry run has the target of its operation. It is not a mutation, so it needs no digest.
		d := *c.describe(inner)
		d.op, d.verb = op, Verb(op)
		return &d
	}
	if c == nil || op.GetApply() == nil && op.GetCreate() == nil && op.GetReplace() == nil {
		return newDescription(op)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.byOperation[op]
	if d == nil {
		if d = newDescription(op); len(c.byOperation) < maxCachedDescriptions {
			c.byOperation[op] = d
		}
	}
	return d
}
