package cluster

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/proto/cats"
)

// UnknownKindError means that the API server does not have a kind.
type UnknownKindError struct {
	// KindName is the kind as the user typed it.
	KindName string
	// DiscoveryFailed is set if the kind may exist after all, because discovery failed for its API group.
	DiscoveryFailed bool
}

// Error returns kubectl's message without the "error: " prefix.
func (e *UnknownKindError) Error() string {
	resource := schema.ParseGroupResource(e.KindName)
	if resource.Group != "" {
		return fmt.Sprintf("the server doesn't have a resource type %q in group %q", resource.Resource, resource.Group)
	}
	return fmt.Sprintf("the server doesn't have a resource type %q", resource.Resource)
}

// unknownKindError returns the error for a kind that findMapping did not find.
func (c *catalog) unknownKindError(kindName string) error {
	versioned, _ := schema.ParseResourceArg(kindName)
	return &UnknownKindError{KindName: kindName, DiscoveryFailed: c.isPossiblyServed(cats.ParseType(kindName)) ||
		versioned != nil && c.failedGroups[versioned.Group]}
}

// findMapping resolves a kind as the kubectl CLI does. kindName is a plural, singular or short name, or a kind, in any
// letter case. It may include a group ("deployments.apps") or a version and group ("deployments.v1.apps"). findMapping
// returns nil if nothing matches.
func (c *catalog) findMapping(kindName string, warn func(string)) (*meta.RESTMapping, error) {
	mapper := c.shortcutMapper(warn)
	versioned, plain := schema.ParseResourceArg(kindName)
	var kind schema.GroupVersionKind
	if versioned != nil {
		kind, _ = mapper.KindFor(*versioned)
	}
	if kind.Empty() {
		kind, _ = mapper.KindFor(plain.WithVersion(""))
	}
	if !kind.Empty() {
		return mapper.RESTMapping(kind.GroupKind(), kind.Version)
	}
	versionedKind, plainKind := schema.ParseKindArg(kindName)
	if versionedKind != nil {
		if m, err := mapper.RESTMapping(versionedKind.GroupKind(), versionedKind.Version); err == nil {
			return m, nil
		}
	}
	m, err := mapper.RESTMapping(plainKind)
	if meta.IsNoMatchError(err) {
		return nil, nil
	}
	return m, err
}

// cachedMapping is like findMapping, but caches the result. The cache is unbounded, so kindName must come from the
// configuration or the API server, and never from user input.
func (c *catalog) cachedMapping(kindName string) (*meta.RESTMapping, error) {
	if m, ok := c.mappingCache.Load(kindName); ok {
		return m.(*meta.RESTMapping), nil
	}
	m, err := c.findMapping(kindName, nil)
	if err == nil {
		c.mappingCache.Store(kindName, m)
	}
	return m, err
}

// isSameMapping reports whether a and b lead to the same requests and the same kind.
func isSameMapping(a, b *meta.RESTMapping) bool {
	return a.Resource == b.Resource && a.GroupVersionKind == b.GroupVersionKind && a.Scope.Name() == b.Scope.Name()
}

// resolve looks up a kind as a new operation would. It returns an *UnknownKindError if the server does not have the
// kind.
func (cache *catalogCache) resolve(ctx context.Context, kindName string, warn func(string)) (*meta.RESTMapping, error) {
	return newKindResolver(ctx, cache, cache.connection.inventoryConfig(ctx), warn).resolve(kindName)
}
