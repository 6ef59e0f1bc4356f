package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/rpc"
	"slices"
	"sync"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/stubrpc"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var errNotFound = errors.New("not found")

// stubCluster reads a cluster from the parent process, and decodes its objects as a real watch does.
type stubCluster struct {
	serverlessCluster

	account string
	source  *rpc.Client
	fields  cachefields.Mode
	crds    []*linkv1.CustomResource
	// namespaces is the last reported list. Only Run uses it.
	namespaces []string

	policyReceived, changed, listed chan struct{}

	mu sync.Mutex
	// pending holds the changed objects by plural, so the size of the cluster bounds it.
	pending map[string]map[stubrpc.Key]bool
}

func newStubCluster(account string, source *rpc.Client, fields cachefields.Mode,
	crds []*linkv1.CustomResource) *stubCluster {
	return &stubCluster{
		account: account, source: source, fields: fields, crds: crds,
		policyReceived: wake.New(), changed: wake.New(), listed: wake.New(),
		pending: map[string]map[stubrpc.Key]bool{},
	}
}

// read returns an item for each key, or all objects of the kind if there are no keys.
func (c *stubCluster) read(ctx context.Context, kind stubKind, keys ...stubrpc.Key) ([]stubrpc.Object, error) {
	query := stubrpc.Query{Account: c.account, Group: kind.group, Plural: kind.plural, Keys: keys}
	return stubrpc.Call[[]stubrpc.Object](ctx, c.source, stubrpc.ClustersService+".Read", query)
}

// fingerprints returns the value of linkv1.Account.Cluster.
func (c *stubCluster) fingerprints(ctx context.Context) ([]string, error) {
	objects, err := c.read(ctx, namespaceKind(), stubrpc.Key{Name: "kube-system"})
	if err != nil {
		return nil, err
	}
	return []string{fmt.Sprintf("ca:%x", sha256.Sum256([]byte(c.account))), "uid:" + objects[0].UID}, nil
}

// SetCachePolicy implements session.Cluster. A stub always caches the default kinds.
func (c *stubCluster) SetCachePolicy(*linkv1.CachePolicy) { wake.Notify(c.policyReceived) }

// Run implements session.Cluster.
func (c *stubCluster) Run(ctx context.Context, sink cluster.Sink) error {
	if err := c.reportFacts(ctx, sink); err != nil {
		return err
	}
	select {
	case <-c.policyReceived:
	case <-ctx.Done():
		return nil
	}

	sink.SetWatchedKinds(cats.DefaultTypes())
	for _, kind := range cachedKinds() {
		sink.Begin(kind.catsType())
		if err := c.copyObjects(ctx, sink, kind, nil); err != nil {
			return err
		}
		sink.MarkSynced(kind.catsType())
	}
	wake.Notify(c.listed)

	for {
		select {
		case <-c.changed:
		case <-ctx.Done():
			return nil
		}
		if err := c.copyChanges(ctx, sink); err != nil {
			return err
		}
	}
}

func (c *stubCluster) reportFacts(ctx context.Context, sink cluster.Sink) error {
	objects, err := c.read(ctx, namespaceKind())
	if err != nil {
		return err
	}
	var namespaces []string
	for _, o := range objects {
		namespaces = append(namespaces, o.Key.Name)
	}
	if slices.Equal(namespaces, c.namespaces) {
		return nil
	}
	c.namespaces = namespaces
	sink.SetClusterInfo(&linkv1.Facts{
		Account: c.account, Namespaces: namespaces, CustomResources: c.crds, ServerVersion: "v1.37.2",
		CacheFields: string(c.fields),
	})
	return nil
}

func (c *stubCluster) markChanged(change stubrpc.Change) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending[change.Plural] == nil {
		c.pending[change.Plural] = map[stubrpc.Key]bool{}
	}
	c.pending[change.Plural][change.Key] = true
	wake.Notify(c.changed)
}

func (c *stubCluster) takeChanged(kind stubKind) []stubrpc.Key {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := slices.Collect(maps.Keys(c.pending[kind.plural]))
	delete(c.pending, kind.plural)
	return keys
}

func (c *stubCluster) copyChanges(ctx context.Context, sink cluster.Sink) error {
	for _, kind := range cachedKinds() {
		keys := c.takeChanged(kind)
		if len(keys) == 0 {
			continue
		}
		if err := c.copyObjects(ctx, sink, kind, keys); err != nil {
			return err
		}
	}
	if len(c.takeChanged(namespaceKind())) == 0 {
		return nil
	}
	return c.reportFacts(ctx, sink)
}

func (c *stubCluster) copyObjects(ctx context.Context, sink cluster.Sink, kind stubKind, keys []stubrpc.Key) error {
	objects, err := c.read(ctx, kind, keys...)
	if err != nil {
		return err
	}
	return c.decodeEach(kind, objects, func(key cats.Key, object map[string]any, err error) error {
		if errors.Is(err, errNotFound) {
			return sink.Delete(ctx, key)
		}
		if err != nil {
			return err
		}
		return sink.Put(ctx, object)
	})
}

// Fetch implements session.Cluster.
func (c *stubCluster) Fetch(ctx context.Context, t cats.Type, keys []cats.Key,
	each func(cats.Key, map[string]any, error) error) error {
	kind, err := findKind(t)
	if err != nil || len(keys) == 0 {
		return err
	}
	var wanted []stubrpc.Key
	for _, key := range keys {
		wanted = append(wanted, stubrpc.Key{Namespace: key.Scope, Name: key.Name})
	}
	objects, err := c.read(ctx, kind, wanted...)
	if err != nil {
		return err
	}
	return c.decodeEach(kind, objects, each)
}

// decodeEach calls each with the cached fields of every object, or with errNotFound.
func (c *stubCluster) decodeEach(kind stubKind, objects []stubrpc.Object,
	each func(cats.Key, map[string]any, error) error) (err error) {
	fields := c.fields.Select(kind.groupVersionKind().GroupKind())
	t := kind.catsType()
	for _, o := range objects {
		use := func(object map[string]any, readErr error) {
			fields.Sent.Prune(object)
			err = each(cats.Key{Type: t, Scope: o.Key.Namespace, Name: o.Key.Name}, object, readErr)
		}
		if len(o.JSON) == 0 {
			use(nil, errNotFound)
		} else {
			kubejson.WithInventoryObject(o.JSON, kind.groupVersionKind(), fields.Decoded, use)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
