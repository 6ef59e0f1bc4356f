package cluster

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
)

// kindResolver resolves kinds for one operation, with the same results as a kubectl without a discovery cache. It is
// not safe for concurrent use.
//
// Unless a kind is in a permanent API, the resolver checks that the catalog is current before it returns a result.
// Reacting to a failed request would not be enough: a request with an outdated scope or version can succeed with a
// wrong result, and an operation that has already changed something cannot be retried.
type kindResolver struct {
	ctx   context.Context
	cache *catalogCache
	// config is used for the checks.
	config *rest.Config
	// warn may be nil.
	warn      func(string)
	createdAt time.Time

	// checkedGroups holds the API groups that need no further check. allChecked is set if that is true for all groups.
	checkedGroups map[string]bool
	allChecked    bool
	// refreshErr is the error of a failed refresh. kubectl's libraries try several lookups for one kind, and these must
	// not each run discovery.
	refreshErr error
}

var _ meta.RESTMapper = (*kindResolver)(nil)

func newKindResolver(ctx context.Context, cache *catalogCache, config *rest.Config, warn func(string)) *kindResolver {
	return &kindResolver{
		ctx: ctx, cache: cache, config: config, warn: warn, createdAt: time.Now(), checkedGroups: map[string]bool{},
	}
}

// isPermanentAPI reports whether gv is version v1 of a built-in API group. Kubernetes does not remove such a version,
// or change the name or scope of its kinds.
func isPermanentAPI(gv schema.GroupVersion) bool {
	return gv.Version == "v1" && scheme.Scheme.IsVersionRegistered(gv)
}

// revalidate refreshes the catalog if the API server's kinds have changed. gv is the API in which a lookup found its
// result, and is empty if the lookup found nothing.
func (r *kindResolver) revalidate(gv schema.GroupVersion) error {
	found := !gv.Empty()
	documents, requestedAt := r.cache.currentDocuments()
	if r.allChecked || found && r.checkedGroups[gv.Group] || requestedAt.After(r.createdAt) {
		return nil
	}
	if r.refreshErr != nil {
		return r.refreshErr
	}
	// Without aggregated discovery, an unknown kind could be in the document of any group.
	if found || documents.aggregated {
		changed, err := documents.haveChanged(r.ctx, r.config, gv.Group)
		// A known kind stays usable if the check fails, because the operation's own requests may still succeed.
		if !changed && (err == nil || found) {
			r.checkedGroups[gv.Group], r.allChecked = true, err == nil && documents.aggregated
			return nil
		}
	}
	r.refreshErr = r.cache.refreshAfterMiss(r.ctx, r.createdAt)
	return r.refreshErr
}

// lookUp calls find with a current catalog. find returns the API in which it found its result, or an empty value.
func lookUp[T any](r *kindResolver, find func(c *catalog, warn func(string)) (T, schema.GroupVersion, error)) (T,
	error) {
	var zero T
	c, err := r.cache.get(r.ctx)
	if err != nil {
		return zero, err
	}
	warned := false
	result, gv, findErr := find(c, func(string) { warned = true })
	current := c
	if !isPermanentAPI(gv) {
		if err := r.revalidate(gv); err != nil {
			return zero, err
		}
		if current, err = r.cache.get(r.ctx); err != nil {
			return zero, err
		}
	}
	// Warnings are passed on only now, because those about an outdated catalog would be misleading.
	if current != c || warned {
		result, _, findErr = find(current, r.warn)
	}
	return result, findErr
}

// resolve returns the mapping for a kind name, or an *UnknownKindError if the server does not have the kind.
func (r *kindResolver) resolve(kindName string) (*meta.RESTMapping, error) {
	return lookUp(r, func(c *catalog, warn func(string)) (*meta.RESTMapping, schema.GroupVersion, error) {
		m, err := c.findMapping(kindName, warn)
		switch {
		case err != nil:
			return nil, schema.GroupVersion{}, err
		case m == nil:
			return nil, schema.GroupVersion{}, c.unknownKindError(kindName)
		}
		return m, m.Resource.GroupVersion(), nil
	})
}

// lookUpInMapper adapts a method of meta.RESTMapper to lookUp. apiOf returns the API of a successful result.
func lookUpInMapper[T any](r *kindResolver, apiOf func(T) schema.GroupVersion,
	find func(meta.RESTMapper) (T, error)) (T, error) {
	return lookUp(r, func(c *catalog, warn func(string)) (T, schema.GroupVersion, error) {
		result, err := find(c.shortcutMapper(warn))
		if err != nil {
			return result, schema.GroupVersion{}, err
		}
		return result, apiOf(result), nil
	})
}

// anyAPI is the apiOf function for results that can span several APIs.
func anyAPI[T any](T) schema.GroupVersion { return schema.GroupVersion{} }

func (r *kindResolver) KindFor(resource schema.GroupVersionResource) (schema.GroupVersionKind, error) {
	return lookUpInMapper(r, schema.GroupVersionKind.GroupVersion,
		func(m meta.RESTMapper) (schema.GroupVersionKind, error) { return m.KindFor(resource) })
}

func (r *kindResolver) KindsFor(resource schema.GroupVersionResource) ([]schema.GroupVersionKind, error) {
	return lookUpInMapper(r, anyAPI,
		func(m meta.RESTMapper) ([]schema.GroupVersionKind, error) { return m.KindsFor(resource) })
}

func (r *kindResolver) ResourceFor(resource schema.GroupVersionResource) (schema.GroupVersionResource, error) {
	return lookUpInMapper(r, schema.GroupVersionResource.GroupVersion,
		func(m meta.RESTMapper) (schema.GroupVersionResource, error) { return m.ResourceFor(resource) })
}

func (r *kindResolver) ResourcesFor(resource schema.GroupVersionResource) ([]schema.GroupVersionResource, error) {
	return lookUpInMapper(r, anyAPI,
		func(m meta.RESTMapper) ([]schema.GroupVersionResource, error) { return m.ResourcesFor(resource) })
}

func (r *kindResolver) RESTMapping(kind schema.GroupKind, versions ...string) (*meta.RESTMapping, error) {
	return lookUpInMapper(r, func(m *meta.RESTMapping) schema.GroupVersion { return m.Resource.GroupVersion() },
		func(m meta.RESTMapper) (*meta.RESTMapping, error) { return m.RESTMapping(kind, versions...) })
}

func (r *kindResolver) RESTMappings(kind schema.GroupKind, versions ...string) ([]*meta.RESTMapping, error) {
	return lookUpInMapper(r, anyAPI,
		func(m meta.RESTMapper) ([]*meta.RESTMapping, error) { return m.RESTMappings(kind, versions...) })
}

func (r *kindResolver) ResourceSingularizer(resource string) (string, error) {
	return lookUpInMapper(r, anyAPI,
		func(m meta.RESTMapper) (string, error) { return m.ResourceSingularizer(resource) })
}
