package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/connrotation"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/parallel"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

func TestMain(m *testing.M) {
	parallel.RaiseDefault()
	goleak.VerifyTestMain(m)
}

// recordingSink is a Sink that keeps the state that a real sink would keep.
type recordingSink struct {
	mu sync.Mutex
	// objects is keyed by type and path. seen holds the paths that were passed to Put since an open Begin.
	objects     map[cats.Type]map[string]map[string]any
	seen        map[cats.Type]map[string]bool
	live        map[cats.Type]bool
	dropReasons map[cats.Type]string
	beginCounts map[cats.Type]int
	watches     [][]cats.Type
	facts       *linkv1.Facts
	// blockers blocks Put and Delete for a type until the type's channel is closed.
	blockers     map[cats.Type]chan struct{}
	blockedCalls atomic.Int64
	violations   []string
}

func newRecordingSink() *recordingSink {
	return &recordingSink{
		objects: map[cats.Type]map[string]map[string]any{}, seen: map[cats.Type]map[string]bool{},
		live:        map[cats.Type]bool{},
		dropReasons: map[cats.Type]string{}, beginCounts: map[cats.Type]int{}, blockers: map[cats.Type]chan struct{}{},
	}
}

func (r *recordingSink) waitIfBlocked(ctx context.Context, t cats.Type) error {
	r.mu.Lock()
	hold := r.blockers[t]
	r.mu.Unlock()
	if hold == nil {
		return nil
	}
	r.blockedCalls.Add(1)
	defer r.blockedCalls.Add(-1)
	select {
	case <-hold:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (r *recordingSink) SetWatchedKinds(types []cats.Type) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watches = append(r.watches, types)
}

func (r *recordingSink) Begin(t cats.Type) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.beginCounts[t]++
	r.live[t] = false
	r.seen[t] = map[string]bool{}
	delete(r.dropReasons, t)
	if len(r.watches) == 0 || !slices.Contains(r.watches[len(r.watches)-1], t) {
		r.violations = append(r.violations, fmt.Sprintf("Begin of %s, which is not among the watched kinds %v", t,
			r.watches))
	}
}

func (r *recordingSink) Put(ctx context.Context, object map[string]any) error {
	key, err := cats.KeyOf(object)
	if err != nil {
		return err
	}
	if err := r.waitIfBlocked(ctx, key.Type); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.beginCounts[key.Type] == 0 {
		r.violations = append(r.violations, "Put without Begin: "+key.String())
	}
	if r.objects[key.Type] == nil {
		r.objects[key.Type] = map[string]map[string]any{}
	}
	for field, value := range object {
		if text, ok := value.(cats.CanonicalJSON); ok {
			object[field] = string(text)
		}
	}
	r.objects[key.Type][key.Path()] = runtime.DeepCopyJSON(object) // object is valid only during the call.
	if seen := r.seen[key.Type]; seen != nil {
		seen[key.Path()] = true
	}
	return nil
}

func (r *recordingSink) Delete(ctx context.Context, key cats.Key) error {
	if err := r.waitIfBlocked(ctx, key.Type); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.objects[key.Type], key.Path())
	return nil
}

func (r *recordingSink) MarkSynced(t cats.Type) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seen[t] == nil {
		r.violations = append(r.violations, fmt.Sprintf("Live of %s without Begin", t))
	}
	for path := range r.objects[t] {
		if !r.seen[t][path] {
			delete(r.objects[t], path)
		}
	}
	r.seen[t] = nil
	r.live[t] = true
}

func (r *recordingSink) Drop(t cats.Type, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.objects, t)
	delete(r.live, t)
	r.dropReasons[t] = reason
}

func (r *recordingSink) SetClusterInfo(f *linkv1.Facts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.facts = f
}

// paths returns the sorted paths of type t in namespace.
func (r *recordingSink) paths(t cats.Type, namespace string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := slices.Sorted(maps.Keys(r.objects[t]))
	return slices.DeleteFunc(all, func(p string) bool { return !strings.HasPrefix(p, namespace+"/") })
}

func (r *recordingSink) object(t cats.Type, path string) map[string]any {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.objects[t][path]
}

func (r *recordingSink) withLock(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *recordingSink) isLive(types ...cats.Type) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range types {
		if !r.live[t] {
			return false
		}
	}
	return true
}

// fixture is one account on a control plane, with a recordingSink.
//
// All tests share the control plane. A test must not be parallel if it changes the cluster's APIs, or depends on the
// cluster's latest resource version.
type fixture struct {
	t       *testing.T
	cluster *Cluster
	sink    *recordingSink
	admin   dynamic.Interface
	// namespace is unique to the test.
	namespace string
	logs      *logbuffer.Buffer
}

var fixtureCount atomic.Int64

// startFixture creates a fixture and starts its watches. configure may modify the account and its kubeconfig.
func startFixture(t *testing.T, kubeconfig string, configure func(*config.Account, *api.Config)) *fixture {
	t.Helper()
	f := newFixture(t, kubeconfig, configure)
	f.run()
	return f
}

func newFixture(t *testing.T, kubeconfig string, configure func(*config.Account, *api.Config)) *fixture {
	t.Helper()
	f := &fixture{t: t, sink: newRecordingSink(), namespace: fmt.Sprintf("watch-%d-%d", os.Getpid()%1000,
		fixtureCount.Add(1)),
		logs: &logbuffer.Buffer{}}
	loaded, err := clientcmd.LoadFromFile(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	f.admin = newAdminClient(t, kubeconfig)
	account := config.Account{Name: "acct", KubeconfigFile: filepath.Join(t.TempDir(), "kubeconfig")}
	if configure != nil {
		configure(&account, loaded)
	}
	for i, ns := range account.Namespaces {
		account.Namespaces[i] = strings.ReplaceAll(ns, "NAMESPACE", f.namespace)
	}
	if err := clientcmd.WriteToFile(*loaded, account.KubeconfigFile); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.NewTextHandler(io.MultiWriter(f.logs), &slog.HandlerOptions{Level: slog.LevelDebug}))
	f.cluster, err = New(account, Options{Log: log, UserAgent: "fairlead-test"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.cluster.Close)
	// Cache the kinds that the test names, even if they are not cached by default.
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: account.Kinds})
	// The short values are minimum waits, so a slow machine only makes them longer. The periodic fallbacks never fire
	// during a test, which shows that the cluster reacts to events.
	f.cluster.timing = timingConfig{
		retryDelay: 20 * time.Millisecond, maxRetryDelay: 500 * time.Millisecond,
		denialGracePeriod: 500 * time.Millisecond, denialRetryInterval: 300 * time.Millisecond,
		failureReportDelay: 300 * time.Millisecond, watchRecoveryDelay: 100 * time.Millisecond,
		slowListDelay: time.Hour, discoveryCheckInterval: time.Hour,
		debounceDelay: 20 * time.Millisecond, refillDelay: 50 * time.Millisecond, listSlotTimeout: time.Second,
		authCheckDelay: 50 * time.Millisecond, maxAuthCheckDelay: 200 * time.Millisecond,
		rediscoverInterval: time.Hour, identityCheckInterval: time.Hour, eventTTL: 2 * time.Hour,
	}
	return f
}

func (f *fixture) run() { f.runWithSink(f.sink) }

// runWithSink is like run, for a sink that wraps f.sink.
func (f *fixture) runWithSink(sink Sink) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- f.cluster.Run(ctx, sink) }()
	f.t.Cleanup(func() {
		cancel()
		select {
		case err := <-done:
			if err != nil {
				f.t.Error(err)
			}
		case <-time.After(time.Minute):
			f.t.Error("Run does not end")
		}
		for _, p := range f.sink.violations {
			f.t.Error(p)
		}
		if f.t.Failed() {
			f.t.Log(f.logs.String())
			status, _ := json.MarshalIndent(f.cluster.Status(), "", " ")
			f.t.Log(string(status))
		}
	})
}

// loadAdminConfig returns a configuration whose connections are closed when the test ends, even if they are not idle.
func loadAdminConfig(t *testing.T, kubeconfig string) *rest.Config {
	t.Helper()
	c, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	must.NoError(t, err)
	dialer := connrotation.NewDialer(new(net.Dialer).DialContext)
	t.Cleanup(dialer.CloseAll)
	c.Dial = dialer.DialContext
	c.QPS = -1
	return c
}

func newAdminClient(t *testing.T, kubeconfig string) dynamic.Interface {
	t.Helper()
	admin, err := dynamic.NewForConfig(loadAdminConfig(t, kubeconfig))
	must.NoError(t, err)
	return admin
}

func (f *fixture) eventually(what string, condition func() bool) {
	f.t.Helper()
	must.Eventually(f.t, time.Minute, what, condition)
}

var resourcesByKind = map[string]schema.GroupVersionResource{
	"ConfigMap": {Version: "v1", Resource: "configmaps"}, "Namespace": {Version: "v1", Resource: "namespaces"},
	"Pod":     {Version: "v1", Resource: "pods"},
	"Service": {Version: "v1", Resource: "services"}, "Secret": {Version: "v1", Resource: "secrets"},
	"Deployment":               {Group: "apps", Version: "v1", Resource: "deployments"},
	"StatefulSet":              {Group: "apps", Version: "v1", Resource: "statefulsets"},
	"DaemonSet":                {Group: "apps", Version: "v1", Resource: "daemonsets"},
	"ReplicaSet":               {Group: "apps", Version: "v1", Resource: "replicasets"},
	"Job":                      {Group: "batch", Version: "v1", Resource: "jobs"},
	"CronJob":                  {Group: "batch", Version: "v1", Resource: "cronjobs"},
	"Ingress":                  {Group: "networking.k8s.io", Version: "v1", Resource: "ingresses"},
	"NetworkPolicy":            {Group: "networking.k8s.io", Version: "v1", Resource: "networkpolicies"},
	"ClusterRole":              {Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "clusterroles"},
	"ClusterRoleBinding":       {Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "clusterrolebindings"},
	"RoleBinding":              {Group: "rbac.authorization.k8s.io", Version: "v1", Resource: "rolebindings"},
	"CustomResourceDefinition": {Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"},
	"APIService":               {Group: "apiregistration.k8s.io", Version: "v1", Resource: "apiservices"},
	"Event":                    {Version: "v1", Resource: "events"},
	"CronTab":                  {Group: "watch.example.com", Version: "v1", Resource: "crontabs"},
}

// create creates a resource. namespace is "" for cluster-scoped resources.
func (f *fixture) create(namespace, manifest string) {
	f.t.Helper()
	object := &unstructured.Unstructured{}
	if err := json.Unmarshal([]byte(manifest), &object.Object); err != nil {
		f.t.Fatal(err, manifest)
	}
	if _, err := f.resourceClient(namespace, object.GetKind()).Create(context.Background(), object,
		metav1.CreateOptions{}); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) resourceClient(namespace, kind string) dynamic.ResourceInterface {
	if namespace == "" {
		return f.admin.Resource(resourcesByKind[kind])
	}
	return f.admin.Resource(resourcesByKind[kind]).Namespace(namespace)
}

func (f *fixture) remove(namespace, kind, name string) {
	f.t.Helper()
	zero := int64(0)
	background := metav1.DeletePropagationBackground
	options := metav1.DeleteOptions{GracePeriodSeconds: &zero, PropagationPolicy: &background}
	if err := f.resourceClient(namespace, kind).Delete(context.Background(), name, options); err != nil {
		f.t.Error(err)
	}
}

// createNamespace creates the test's namespace. The namespace stays until the cluster stops, because each deletion
// would list every kind.
func (f *fixture) createNamespace() {
	f.t.Helper()
	f.create("", fmt.Sprintf(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":%q}}`, f.namespace))
}

func configMap(name string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q},"data":{"k":"v"}}`, name)
}

func startTCPProxy(t *testing.T, kubeconfig string) (*faultnet.Proxy, func(*config.Account, *api.Config)) {
	t.Helper()
	loaded, err := clientcmd.LoadFromFile(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range loaded.Clusters {
		p := faultnet.Start(t, strings.TrimPrefix(c.Server, "https://"))
		return p, func(_ *config.Account, k *api.Config) {
			for _, c := range k.Clusters {
				c.Server = "https://" + p.Address()
			}
		}
	}
	t.Fatal("no cluster in the kubeconfig")
	return nil, nil
}
