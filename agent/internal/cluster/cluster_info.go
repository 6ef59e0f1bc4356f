package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
)

// infoCollector collects the cluster info, and sends it to the sink as linkv1.Facts whenever it changes. The cluster
// info consists of the server version, the namespaces, the custom kinds and the account's problems.
type infoCollector struct {
	account     string
	cacheFields cachefields.Mode
	// changed signals that the cluster info has changed. Its capacity is one.
	changed chan struct{}

	mu sync.Mutex
	// pendingFields holds the parts of the cluster info that have not been loaded yet: "namespaces" or "definitions".
	pendingFields   map[string]bool
	serverVersion   string
	namespaces      []string
	customResources []*linkv1.CustomResource
	// problems holds the account's current problems. Each key identifies a source of errors, such as
	// credentialsProblemKey.
	problems     map[string]accountProblem
	listFailures listFailureSet
	// access is replaced, never modified.
	access *linkv1.AccessReport
}

// accountProblem is a reason why an account does not work. The zero value means that there is no problem.
type accountProblem struct {
	code    reasoncode.Code
	message string
}

func newInfoCollector(account string, cacheFields cachefields.Mode) *infoCollector {
	return &infoCollector{
		cacheFields:   cacheFields,
		account:       account,
		access:        &linkv1.AccessReport{Pending: true},
		changed:       make(chan struct{}, 1),
		problems:      map[string]accountProblem{},
		pendingFields: map[string]bool{},
		listFailures: listFailureSet{byWatch: map[*kindWatch]map[string]listFailure{},
			failedChecks: map[*activeWatch]listFailure{}},
	}
}

// snapshotToSend returns the cluster info if it is fully loaded or has a problem to report, and nil otherwise. Without
// a problem, the bridge would take a list that has not been loaded for an empty list.
func (f *infoCollector) snapshotToSend() *linkv1.Facts {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.pendingFields) > 0 && f.access.GetFailure() != "" {
		facts := f.snapshotLocked() // The API server has not responded since the agent started.
		facts.Problem = cmp.Or(facts.GetProblem(), f.access.GetFailure())
		facts.ProblemCode = cmp.Or(facts.GetProblemCode(), f.access.GetFailureCode())
		return facts
	}
	if len(f.pendingFields) > 0 && len(f.problems) == 0 && !f.listFailures.blocksClusterInfo() {
		return nil
	}
	return f.snapshotLocked()
}

// update calls change with the lock held, and signals that the cluster info has changed.
func (f *infoCollector) update(change func()) {
	f.mu.Lock()
	change()
	f.mu.Unlock()
	wake.Notify(f.changed)
}

func (f *infoCollector) setProblem(key string, p accountProblem) {
	f.update(func() {
		if p.message == "" {
			delete(f.problems, key)
		} else {
			// Replace invalid UTF-8, which cannot be sent to the bridge. The text may quote a response from a gateway
			// in front of the API server.
			f.problems[key] = accountProblem{p.code, strings.ToValidUTF8(p.message, "\uFFFD")}
		}
	})
}

func (f *infoCollector) snapshot() *linkv1.Facts {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.snapshotLocked()
}

func (f *infoCollector) snapshotLocked() *linkv1.Facts {
	failures, _ := f.listFailuresLocked()
	problem := f.joinProblemsLocked("")
	return &linkv1.Facts{
		Account: f.account, Namespaces: f.namespaces, CustomResources: f.customResources,
		ServerVersion: f.serverVersion, Problem: problem.message, ProblemCode: string(problem.code),
		ListFailures: failures, CacheFields: string(f.cacheFields), Access: f.access,
	}
}

// listFailuresLocked returns the list failures and their summary. If the account cannot use its API server at all, that
// problem explains every failure. The caller must hold f.mu.
func (f *infoCollector) listFailuresLocked() (failures []*linkv1.ListFailure, problem accountProblem) {
	if cause := cmp.Or(f.problems[credentialsProblemKey], f.problems[reachabilityProblemKey]); cause.code != "" {
		return []*linkv1.ListFailure{{Reason: truncate.Text(cause.message, maxFailureDetailLength),
			ReasonCode: string(cause.code), Summarized: true}}, accountProblem{}
	}
	return f.listFailures.report()
}

// joinProblemsLocked joins all problems except the one with excludedKey, under the code of the first. The caller
// must hold f.mu.
func (f *infoCollector) joinProblemsLocked(excludedKey string) accountProblem {
	var code reasoncode.Code
	var problems []string
	for _, key := range slices.Sorted(maps.Keys(f.problems)) {
		if key != excludedKey {
			code, problems = cmp.Or(code, f.problems[key].code), append(problems, f.problems[key].message)
		}
	}
	if _, summary := f.listFailuresLocked(); summary.message != "" {
		code, problems = cmp.Or(code, summary.code), append(problems, summary.message)
	}
	return accountProblem{code, strings.Join(problems, "; ")}
}

// clusterProblem returns the account's error messages as one string, without the message from SetConfigProblem. It also
// reports whether the API server rejects the credentials.
func (f *infoCollector) clusterProblem() (problem string, credentialsRejected bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.joinProblemsLocked(configProblemKey).message, f.problems[credentialsProblemKey].code != ""
}

// run sends the cluster info to the sink after each change, until ctx is canceled. It waits for debounceDelay to
// coalesce bursts of changes.
func (f *infoCollector) run(ctx context.Context, sink Sink, debounceDelay time.Duration) {
	var lastSent *linkv1.Facts
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.changed:
		}
		if backoff.Sleep(ctx, debounceDelay) != nil {
			return
		}
		if current := f.snapshotToSend(); current != nil && !proto.Equal(current, lastSent) {
			lastSent = current
			sink.SetClusterInfo(proto.CloneOf(current))
		}
	}
}

// nameSink is a Sink that keeps only the resource names of one kind.
type nameSink struct {
	onChange func(all []string)
	onDrop   func(reason string)

	mu           sync.Mutex
	currentNames map[string]bool
	pendingNames map[string]bool
}

func (n *nameSink) Begin(cats.Type) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pendingNames = map[string]bool{}
}

func (n *nameSink) Put(_ context.Context, object map[string]any) error {
	metadata, _ := object["metadata"].(map[string]any)
	name, _ := metadata["name"].(string)
	n.mu.Lock()
	if n.pendingNames != nil {
		n.pendingNames[name] = true
		n.mu.Unlock()
		return nil
	}
	n.currentNames[name] = true
	n.mu.Unlock()
	n.notify()
	return nil
}

func (n *nameSink) Delete(_ context.Context, key cats.Key) error {
	n.mu.Lock()
	delete(n.currentNames, key.Name)
	delete(n.pendingNames, key.Name)
	n.mu.Unlock()
	n.notify()
	return nil
}

func (n *nameSink) MarkSynced(cats.Type) {
	n.mu.Lock()
	if n.pendingNames != nil {
		n.currentNames, n.pendingNames = n.pendingNames, nil
	}
	n.mu.Unlock()
	n.notify()
}

func (n *nameSink) Drop(_ cats.Type, reason string) { n.onDrop(reason) }

func (n *nameSink) SetClusterInfo(*linkv1.Facts) {}

func (n *nameSink) SetWatchedKinds([]cats.Type) {}

func (n *nameSink) notify() {
	n.mu.Lock()
	all, listing := slices.Sorted(maps.Keys(n.currentNames)), n.pendingNames != nil
	n.mu.Unlock()
	if !listing {
		n.onChange(all)
	}
}

// crdNamesKey is the key in Cluster.kindStates for the watch of CRD names.
const crdNamesKey = "customResourceDefinition" + namesKeySuffix

// namesKeySuffix distinguishes the state of a names-only watch from the state of the kind's regular watch.
const namesKeySuffix = " (names)"

var (
	namespaceResource = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}
	crdResource       = schema.GroupVersionResource{
		Group:    "apiextensions.k8s.io",
		Version:  "v1",
		Resource: "customresourcedefinitions",
	}
)

// customResources returns the kinds for CRD names such as "crontabs.stable.example.com". hasUnservedCRDs is true if the
// API server does not serve some of the CRDs yet.
func (c *catalog) customResources(crdNames []string) (custom []*linkv1.CustomResource, hasUnservedCRDs bool) {
	for _, name := range crdNames {
		if r := c.customResource(name); r != nil {
			custom = append(custom, r)
		} else {
			hasUnservedCRDs = true
		}
	}
	slices.SortFunc(custom, func(a, b *linkv1.CustomResource) int {
		return strings.Compare(a.KubernetesKind, b.KubernetesKind)
	})
	return custom, hasUnservedCRDs
}

// customResource returns the kind of a CRD, or nil if it is not served. The result must not be modified.
func (c *catalog) customResource(crdName string) *linkv1.CustomResource {
	if cached, ok := c.customResourceCache.Load(crdName); ok {
		return cached.(*linkv1.CustomResource)
	}
	plural, group, _ := strings.Cut(crdName, ".")
	gvr, err := c.mapper.ResourceFor(schema.GroupVersionResource{Group: group, Resource: plural})
	if err != nil {
		return nil
	}
	r, found := c.resource(gvr)
	if !found {
		return nil
	}
	custom := &linkv1.CustomResource{KubernetesKind: r.Kind + "." + group, Namespaced: r.Namespaced}
	c.customResourceCache.Store(crdName, custom)
	return custom
}

func (r *watchManager) updateServerVersion(ctx context.Context) {
	c := r.cluster
	client, err := discovery.NewDiscoveryClientForConfig(c.connection.inventoryConfig(ctx))
	if err != nil {
		return
	}
	version, err := client.ServerVersionWithContext(ctx)
	if err != nil {
		c.log.Debug("cannot get the API server version", "error", err)
		return
	}
	c.infoCollector.update(func() { c.infoCollector.serverVersion = version.GitVersion })
}

// updateCustomResources updates the custom kinds in the cluster info. It returns true if the API server does not serve
// some CRDs yet.
func (r *watchManager) updateCustomResources(catalog *catalog) bool {
	c := r.cluster
	if c.account.OnlyNamespaced {
		return false
	}
	c.mu.Lock()
	crdNames, known, forbidden := c.crdNames, c.crdsLoaded, c.crdsForbidden
	c.mu.Unlock()
	if !known {
		return false
	}
	custom, missing := catalog.customResources(crdNames)
	c.infoCollector.update(func() {
		// Keep the kinds whose discovery failed, because they would otherwise leave Clouddriver's account.
		for _, known := range c.infoCollector.customResources {
			kind := known.GetKubernetesKind()
			if i, found := slices.BinarySearchFunc(custom, kind, compareKindName); !found &&
				catalog.failedGroups[apiGroupOf(cats.Type(kind))] {
				custom = slices.Insert(custom, i, known)
			}
		}
		c.infoCollector.customResources = custom
		delete(c.infoCollector.pendingFields, "definitions")
	})
	// While CRDs are forbidden, their names are outdated, and a CRD that is not served was probably deleted.
	return missing && !forbidden
}

func compareKindName(r *linkv1.CustomResource, kind string) int {
	return strings.Compare(r.GetKubernetesKind(), kind)
}

// ensureInfoWatches starts the watches of namespace names and CRD names. A watch is not needed if the account's
// configuration lists the namespaces or custom kinds itself.
func (r *watchManager) ensureInfoWatches(ctx context.Context, catalog *catalog) {
	c := r.cluster
	if r.namespaceWatch == nil && len(c.account.Namespaces) == 0 {
		r.namespaceWatch = r.watchNames(ctx, catalog, namespaceResource, &nameSink{
			onChange: func(all []string) {
				all = slices.DeleteFunc(all, func(n string) bool {
					return slices.Contains(c.account.OmitNamespaces, n)
				})
				c.infoCollector.update(func() {
					if c.infoCollector.pendingFields["namespaces"] {
						wake.Notify(c.accessCheckRequests)
					}
					c.infoCollector.namespaces = all
					delete(c.infoCollector.pendingFields, "namespaces")
				})
				c.infoCollector.setProblem("namespaces", accountProblem{})
			},
			onDrop: func(reason string) {
				c.infoCollector.setProblem("namespaces", accountProblem{reasoncode.Forbidden,
					"cannot list namespaces (" + reason +
						"); grant permission to list namespaces, or specify the namespaces in the account's namespaces setting"})
			},
		})
	}
	if r.crdWatch == nil && !c.account.OnlyNamespaced {
		r.crdWatch = r.watchNames(ctx, catalog, crdResource, &nameSink{
			onChange: func(all []string) {
				c.mu.Lock()
				c.crdNames, c.crdsLoaded, c.crdsForbidden = all, true, false
				c.mu.Unlock()
				c.requestRediscovery()
			},
			onDrop: func(reason string) {
				c.log.Info("cannot list CustomResourceDefinitions; new ones will be discovered with a delay",
					"reason", reason)
				c.infoCollector.update(func() { delete(c.infoCollector.pendingFields, "definitions") })
				c.mu.Lock()
				c.crdsForbidden = true
				c.mu.Unlock()
				c.requestRediscovery()
			},
		})
		if r.crdWatch == nil && !catalog.failedGroups[crdResource.Group] {
			// Do not wait for a CRD list, because the API server has no CRD support.
			c.infoCollector.update(func() { delete(c.infoCollector.pendingFields, "definitions") })
		}
	}
}

func (r *watchManager) watchNames(ctx context.Context, catalog *catalog, resource schema.GroupVersionResource,
	sink *nameSink) *watchHandle {
	kind, err := catalog.mapper.KindFor(resource)
	if err != nil {
		return nil
	}
	mapping, err := catalog.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if err != nil {
		return nil
	}
	t := cacheTypeOf(mapping)
	return r.startWatch(ctx, &kindWatch{
		cluster: r.cluster, sink: sink, kind: t, mapping: mapping, namespaces: []string{""}, metadataOnly: true,
		// Give up sooner than usual if access is forbidden, because no cluster info is sent until this watch is synced
		// or dropped.
		state: r.cluster.stateForKind(t + namesKeySuffix), denialGracePeriod: r.cluster.timing.denialGracePeriod / 3,
	})
}

// initClusterInfo sets the parts of the cluster info that come from the account's configuration, and marks the other
// parts as pending.
func (c *Cluster) initClusterInfo() {
	c.infoCollector.update(func() {
		c.infoCollector.namespaces = slices.Sorted(slices.Values(c.account.Namespaces))
		if len(c.account.Namespaces) == 0 {
			c.infoCollector.pendingFields["namespaces"] = true
		}
		if !c.account.OnlyNamespaced {
			c.infoCollector.pendingFields["definitions"] = true
		} else {
			for _, k := range c.account.CustomKinds {
				c.infoCollector.customResources = append(c.infoCollector.customResources,
					&linkv1.CustomResource{KubernetesKind: k.Kind,
						Namespaced: k.Namespaced})
			}
			slices.SortFunc(c.infoCollector.customResources, func(a, b *linkv1.CustomResource) int {
				return strings.Compare(a.KubernetesKind, b.KubernetesKind)
			})
		}
	})
}
