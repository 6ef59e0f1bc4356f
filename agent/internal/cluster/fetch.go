package cluster

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/rest"
	kjson "sigs.k8s.io/json"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/proto/cats"
)

// maxIndividualGets is the largest number of resources that Fetch reads with individual requests. That many requests
// cost about as much as one list page.
const maxIndividualGets = 20

// ErrExcluded means that a resource exists but the account's filters exclude it.
var ErrExcluded = errors.New("the resource is excluded from this account")

// Fetch rereads resources of kind t and calls onResult once for each key. onResult receives either the resource or an
// error: NotFound, ErrExcluded or another API error.
//
// Fetch sends one request for each key if there are few keys, and lists the kind otherwise. It stops when onResult
// returns an error or a list fails.
func (c *Cluster) Fetch(ctx context.Context, t cats.Type, keys []cats.Key,
	onResult func(cats.Key, map[string]any, error) error) error {
	mapping, err := c.catalogCache.resolve(ctx, string(t), nil)
	if err != nil {
		return err
	}
	client, err := newInventoryClient(ctx, c.connection)
	if err != nil {
		return err
	}
	f := &resourceFetcher{cluster: c, client: client, mapping: mapping, filter: c.filter(), onResult: onResult,
		fields: c.cacheFields.Select(mapping.GroupVersionKind.GroupKind()).Sent}
	if len(keys) <= maxIndividualGets {
		return f.getIndividually(ctx, keys)
	}
	return f.listAndMatch(ctx, keys)
}

// errAllKeysFound stops a list early once all keys are found.
var errAllKeysFound = errors.New("all resources were found")

type resourceFetcher struct {
	cluster  *Cluster
	client   *rest.RESTClient
	mapping  *meta.RESTMapping
	filter   resourceFilter
	fields   *cachefields.Mask
	onResult func(cats.Key, map[string]any, error) error
}

func (f *resourceFetcher) getIndividually(ctx context.Context, keys []cats.Key) error {
	for _, key := range keys {
		src := listWatcher{client: f.client, mapping: f.mapping, namespace: key.Scope}
		raw, err := src.request("").Name(key.Name).Do(ctx).Raw()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := f.handleResponse(key, raw, err); err != nil {
			return err
		}
	}
	return nil
}

// handleResponse decodes and filters one response, and passes the result to onResult.
func (f *resourceFetcher) handleResponse(key cats.Key, raw []byte, err error) error {
	if err != nil {
		return f.onResult(key, nil, err)
	}
	object, err := kubejson.DecodeItem(raw, f.mapping.GroupVersionKind, f.fields)
	switch {
	case err != nil:
		return f.onResult(key, nil, err)
	case !f.filter.includes(object):
		return f.onResult(key, nil, ErrExcluded)
	default:
		return f.onResult(key, object, nil)
	}
}

func (f *resourceFetcher) listAndMatch(ctx context.Context, keys []cats.Key) error {
	slot, err := f.cluster.acquireListSlot(ctx)
	if err != nil {
		return err
	}
	defer slot.release()
	// List each namespace separately, because a namespace-scoped account may not be allowed to list across namespaces.
	keysByNamespace := map[string]map[string]cats.Key{}
	for _, key := range keys {
		namespace := key.Scope
		if len(f.cluster.account.Namespaces) == 0 {
			namespace = ""
		}
		if keysByNamespace[namespace] == nil {
			keysByNamespace[namespace] = map[string]cats.Key{}
		}
		keysByNamespace[namespace][key.Path()] = key
	}
	for namespace, keys := range keysByNamespace {
		src := listWatcher{client: f.client, mapping: f.mapping, namespace: namespace}
		_, _, err := src.list(ctx, func() {}, func(raw []byte) error { return f.handleListItem(keys, raw) })
		if errors.Is(err, errAllKeysFound) {
			continue
		}
		if err != nil {
			return fmt.Errorf("relist %s: %w", f.mapping.Resource.Resource, err)
		}
		for _, key := range keys {
			notFound := apierrors.NewNotFound(f.mapping.Resource.GroupResource(), key.Name)
			if err := f.onResult(key, nil, notFound); err != nil {
				return err
			}
		}
	}
	return nil
}

// handleListItem passes a list item to onResult if the item is in keys, and removes the item from keys. It decodes only
// the name first, because most items usually do not match.
func (f *resourceFetcher) handleListItem(keys map[string]cats.Key, raw []byte) error {
	var partial struct {
		Metadata struct {
			Namespace string `json:"namespace"`
			Name      string `json:"name"`
		} `json:"metadata"`
	}
	if err := kjson.UnmarshalCaseSensitivePreserveInts(raw, &partial); err != nil {
		return nil //nolint:nilerr // not one of the keys, or reported as missing afterwards
	}
	path := cats.Key{Scope: partial.Metadata.Namespace, Name: partial.Metadata.Name}.Path()
	key, ok := keys[path]
	if !ok {
		return nil
	}
	object, err := kubejson.DecodeItem(raw, f.mapping.GroupVersionKind, f.fields)
	if err != nil {
		return nil //nolint:nilerr // as above
	}
	delete(keys, path)
	if f.filter.includes(object) {
		err = f.onResult(key, object, nil)
	} else {
		err = f.onResult(key, nil, ErrExcluded)
	}
	if err == nil && len(keys) == 0 {
		return errAllKeysFound
	}
	return err
}
