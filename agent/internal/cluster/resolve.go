package cluster

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// UnknownKindError says that a server has no such kind.
type UnknownKindError struct {
	// Token as it was typed.
	Token string
}

// Error is kubectl's text, without "error: ".
func (e *UnknownKindError) Error() string {
	resource := schema.ParseGroupResource(e.Token)
	if resource.Group != "" {
		return fmt.Sprintf("the server doesn't have a resource type %q in group %q", resource.Resource, resource.Group)
	}
	return fmt.Sprintf("the server doesn't have a resource type %q", resource.Resource)
}

// find resolves a kind as kubectl's command line does: plural, singular or short name or kind, in any case, alone, with
// its group ("deployments.apps") or with version and group ("deployments.v1.apps"). nil: there is none.
func (c *catalog) findMapping(token string, warn func(string)) (*meta.RESTMapping, error) {
	mapper := c.shortcutMapper(warn)
	versioned, plain := schema.ParseResourceArg(token)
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
	versionedKind, plainKind := schema.ParseKindArg(token)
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

// named is find for kinds that a configuration or the server itself names, not whoever types a command.
func (c *catalog) cachedMapping(token string) (*meta.RESTMapping, error) {
	if m, ok := c.mappingCache.Load(token); ok {
		return m.(*meta.RESTMapping), nil
	}
	m, err := c.findMapping(token, nil)
	if err == nil {
		c.mappingCache.Store(token, m)
	}
	return m, err
}

// resolve finds a kind; when it is not there, discovery is read again once. The error is an *UnknownKindError if the
// server does not have it.
func (h *catalogCache) resolve(ctx context.Context, token string, warn func(string)) (*meta.RESTMapping, error) {
	c, err := h.get(ctx)
	if err != nil {
		return nil, err
	}
	m, err := c.findMapping(token, warn)
	if m != nil || err != nil {
		return m, err
	}
	if fresh, ok := h.refreshAfterMiss(ctx, c); ok {
		m, err = fresh.findMapping(token, warn)
	}
	if m == nil && err == nil {
		err = &UnknownKindError{Token: token}
	}
	return m, err
}

// recheck resolves a kind that the server did not serve as was says: its definition may be gone by now, or have another
// version.
func (h *catalogCache) refreshMapping(ctx context.Context, token string, previous *meta.RESTMapping,
	warn func(string)) (*meta.RESTMapping, error) {
	c, err := h.get(ctx)
	if err != nil {
		return nil, err
	}
	m, err := c.findMapping(token, warn)
	if err == nil && m != nil && m.Resource == previous.Resource {
		fresh, ok := h.refreshAfterMiss(ctx, c)
		if !ok {
			return previous, nil
		}
		m, err = fresh.findMapping(token, warn)
	}
	if m == nil && err == nil {
		err = &UnknownKindError{Token: token}
	}
	return m, err
}

// mapper shows a holder as a RESTMapper that reads discovery again on a miss.
type refreshingMapper struct {
	ctx      context.Context
	catalogs *catalogCache
	warn     func(string)
}

var _ meta.RESTMapper = refreshingMapper{}

func lookupWithRefresh[T any](m refreshingMapper, lookup func(meta.RESTMapper) (T, error)) (T, error) {
	c, err := m.catalogs.get(m.ctx)
	if err != nil {
		var zero T
		return zero, err
	}
	result, err := lookup(c.shortcutMapper(m.warn))
	if !meta.IsNoMatchError(err) {
		return result, err
	}
	if fresh, ok := m.catalogs.refreshAfterMiss(m.ctx, c); ok {
		return lookup(fresh.shortcutMapper(m.warn))
	}
	return result, err
}

func (m refreshingMapper) KindFor(r schema.GroupVersionResource) (schema.GroupVersionKind, error) {
	return lookupWithRefresh(m, func(in meta.RESTMapper) (schema.GroupVersionKind, error) { return in.KindFor(r) })
}

func (m refreshingMapper) KindsFor(r schema.GroupVersionResource) ([]schema.GroupVersionKind, error) {
	return lookupWithRefresh(m, func(in meta.RESTMapper) ([]schema.GroupVersionKind, error) { return in.KindsFor(r) })
}

func (m refreshingMapper) ResourceFor(r schema.GroupVersionResource) (schema.GroupVersionResource, error) {
	return lookupWithRefresh(m, func(in meta.RESTMapper) (schema.GroupVersionResource, error) {
		return in.ResourceFor(r)
	})
}

func (m refreshingMapper) ResourcesFor(r schema.GroupVersionResource) ([]schema.GroupVersionResource, error) {
	return lookupWithRefresh(m, func(in meta.RESTMapper) ([]schema.GroupVersionResource, error) {
		return in.ResourcesFor(r)
	})
}

func (m refreshingMapper) RESTMapping(gk schema.GroupKind, versions ...string) (*meta.RESTMapping, error) {
	return lookupWithRefresh(m, func(r meta.RESTMapper) (*meta.RESTMapping, error) {
		return r.RESTMapping(gk, versions...)
	})
}

func (m refreshingMapper) RESTMappings(gk schema.GroupKind, versions ...string) ([]*meta.RESTMapping, error) {
	return lookupWithRefresh(m, func(r meta.RESTMapper) ([]*meta.RESTMapping, error) {
		return r.RESTMappings(gk, versions...)
	})
}

func (m refreshingMapper) ResourceSingularizer(resource string) (string, error) {
	return lookupWithRefresh(m, func(r meta.RESTMapper) (string, error) { return r.ResourceSingularizer(resource) })
}
