package execute

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/embedded"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// widgetDefinition describes a CRD in the group example.com. The first version is the preferred one.
type widgetDefinition struct {
	kind, plural, scope string
	versions            []string
	hasScale            bool
	category            string
}

func (d widgetDefinition) crd() string {
	var versions []string
	for i, name := range d.versions {
		subresources := `{}`
		if d.hasScale {
			subresources = `{"scale":{"specReplicasPath":".spec.size","statusReplicasPath":".status.size"}}`
		}
		versions = append(versions, fmt.Sprintf(`{"name":%q,"served":true,"storage":%t,"subresources":%s,
"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}`,
			name, i == 0, subresources))
	}
	return fmt.Sprintf(`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
"metadata":{"name":"%s.example.com"},"spec":{"group":"example.com","scope":%q,
"names":{"kind":%q,"plural":%q,"categories":[%q]},"versions":[%s]}}`,
		d.plural, d.scope, d.kind, d.plural, d.category, strings.Join(versions, ","))
}

func (d widgetDefinition) manifest(name string) string {
	return fmt.Sprintf(`{"apiVersion":"example.com/%s","kind":%q,"metadata":{"name":%q},"spec":{"size":1}}`,
		d.versions[0], d.kind, name)
}

type roundTripperFunc func(*http.Request) (*http.Response, error)

func (f roundTripperFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// newUnwatchedEnv returns an executor whose cluster watches nothing, like that of an account that may not read CRDs.
// intercept sees each request first, and forwards it by returning nil.
func newUnwatchedEnv(t *testing.T, server *rest.Config, intercept func(*http.Request) *http.Response) *testEnv {
	t.Helper()
	restConfig := rest.CopyConfig(server)
	if intercept != nil {
		restConfig.Wrap(func(next http.RoundTripper) http.RoundTripper {
			return roundTripperFunc(func(r *http.Request) (*http.Response, error) {
				if response := intercept(r); response != nil {
					return response, nil
				}
				return next.RoundTrip(r)
			})
		})
	}
	c, err := cluster.New(config.Account{Name: "test"},
		cluster.Options{Access: &credentials.ClusterAccess{RESTConfig: restConfig, DefaultNamespace: "default"}})
	must.NoError(t, err)
	t.Cleanup(c.Close)
	return &testEnv{t: t, cluster: c, executor: New(c, Options{})}
}

func (env *testEnv) mustRun(s step) commandResult {
	env.t.Helper()
	result := env.run(s.op("default"))
	if result.exitCode != 0 {
		env.t.Fatalf("%s: %s", s.arguments, result.stderr)
	}
	return result
}

func TestOperations_UseCurrentDefinitionOfKind(t *testing.T) {
	t.Parallel()
	before := widgetDefinition{"Widget", "widgets", "Namespaced", []string{"v1"}, true, "toys"}
	for name, change := range map[string]func(before, after *widgetDefinition){
		"other plural":          func(_, after *widgetDefinition) { after.plural = "widgetries" },
		"other kind":            func(before, _ *widgetDefinition) { before.kind = "Gadget" },
		"becomes namespaced":    func(before, _ *widgetDefinition) { before.scope = "Cluster" },
		"becomes cluster-wide":  func(_, after *widgetDefinition) { after.scope = "Cluster" },
		"version is replaced":   func(_, after *widgetDefinition) { after.versions = []string{"v2"} },
		"new preferred version": func(_, after *widgetDefinition) { after.versions = []string{"v2", "v1"} },
		"gains scale":           func(before, _ *widgetDefinition) { before.hasScale = false },
		"other category":        func(before, _ *widgetDefinition) { before.category = "tools" },
	} {
		t.Run(name, func(t *testing.T) {
			before, after := before, before
			change(&before, &after)
			server := embedded.Start(t)
			admin := newUnwatchedEnv(t, server, nil)
			admin.mustRun(create(before.crd(), ""))
			getByName := step{arguments: []string{"get", "widget/a"}, op: func(ns string) *linkv1.Operation {
				return &linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{
					Namespace: ns, Objects: []string{"widget/a"}}}}
			}}
			steps := []step{
				get("widget", "a"), getByName, list("widget", "", ""), list("toys", "", ""),
				scaleTo("widget", "a", 2, "--current-replicas=1"),
				patch("widget", "a", "merge", `{"spec":{"size":3}}`, false),
				apply(after.manifest("a")), apply(after.manifest("b"), "--server-side=true"),
				create(after.manifest("c"), ""), replace(after.manifest("a")), del("widget", "a", ""),
			}
			// Each step has its own executor, so that no step benefits from the refresh by an earlier one.
			var outdated []*testEnv
			for range steps {
				env := newUnwatchedEnv(t, server, nil)
				env.mustRun(list(before.plural, "", ""))
				outdated = append(outdated, env)
			}
			admin.mustRun(del("crd", before.plural+".example.com", ""))
			admin.mustRun(create(after.crd(), ""))
			newUnwatchedEnv(t, server, nil).mustRun(create(after.manifest("a"), ""))
			for i, s := range steps {
				got := outdated[i].run(s.op("default"))
				if got.exitCode != 0 || !s.plainText &&
					!strings.Contains(got.stdout, "example.com/"+after.versions[0]) {
					t.Errorf("%s: %+v", s.arguments, got)
				}
			}
		})
	}
}

func TestOperations_ReportDeletedKindAsUnknown(t *testing.T) {
	widgets := widgetDefinition{"Widget", "widgets", "Namespaced", []string{"v1"}, true, "toys"}
	server := embedded.Start(t)
	admin := newUnwatchedEnv(t, server, nil)
	for _, s := range []step{
		get("widget", "a"), list("widget", "", ""), scaleTo("widget", "a", 2), apply(widgets.manifest("a")),
		patch("widget", "a", "merge", `{}`, false), create(widgets.manifest("a"), ""),
		del("widget", "a", "", "--ignore-not-found=true"),
	} {
		admin.mustRun(create(widgets.crd(), ""))
		outdated := newUnwatchedEnv(t, server, nil)
		outdated.mustRun(list("widget", "", ""))
		admin.mustRun(del("crd", "widgets.example.com", ""))
		got, want := outdated.run(s.op("default")), newUnwatchedEnv(t, server, nil).run(s.op("default"))
		if got != want || got.exitCode != 1 {
			t.Errorf("%s:\n got  %+v\n want %+v", s.arguments, got, want)
		}
	}
}

// Only discovery can determine that a kind does not exist.
func TestOperations_DoNotReportUnknownKindWhenDiscoveryFails(t *testing.T) {
	var unavailable atomic.Bool
	env := newUnwatchedEnv(t, embedded.Start(t), func(r *http.Request) *http.Response {
		if !unavailable.Load() {
			return nil
		}
		return &http.Response{StatusCode: http.StatusServiceUnavailable, Body: http.NoBody, Request: r}
	})
	env.mustRun(list("configmap", "", ""))
	unavailable.Store(true)
	if got := env.run(get("widget", "a").op("default")); !strings.Contains(got.stderr, "ServiceUnavailable") {
		t.Errorf("%+v", got)
	}
}

func TestOperations_LimitDiscoveryRequests(t *testing.T) {
	widgets := widgetDefinition{"Widget", "widgets", "Namespaced", []string{"v1"}, true, "toys"}
	server := embedded.Start(t)
	newUnwatchedEnv(t, server, nil).mustRun(create(widgets.crd(), ""))
	var conditional, full atomic.Int32
	env := newUnwatchedEnv(t, server, func(r *http.Request) *http.Response {
		switch {
		case r.URL.Path != "/apis":
		case r.Header.Get("If-None-Match") != "":
			conditional.Add(1)
		default:
			full.Add(1)
		}
		return nil
	})
	env.mustRun(create(widgets.manifest("a"), ""))
	for _, c := range []struct {
		step        step
		conditional int32
	}{
		{apply(configMap), 0}, {list("deployment,pod", "", ""), 0}, {get("configMap", "cm"), 0},
		{get("Widget.example.com", "a"), 1}, {apply(widgets.manifest("a")), 1},
		{scaleTo("Widget.example.com", "a", 2), 1}, {patch("misspelled", "a", "merge", `{}`, false), 1},
	} {
		conditional.Store(0)
		full.Store(0)
		env.run(c.step.op("default"))
		if conditional.Load() != c.conditional || full.Load() != 0 {
			t.Errorf("%s: %d conditional and %d full requests, want %d and 0", c.step.arguments, conditional.Load(),
				full.Load(), c.conditional)
		}
	}
}

// The fake API server stands for a cluster that is upgraded, or whose administrator disables an API.
func TestOperations_FollowRemovalOfBuiltInAPI(t *testing.T) {
	fake := fakekube.Start(t).Add("upgraded")
	kubeconfig, err := fake.Kubeconfig()
	must.NoError(t, err)
	server, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	must.NoError(t, err)
	cronJobs := fakekube.Resource{Group: "batch", Version: "v1beta1", Kind: "CronJob", Plural: "cronjobs"}
	fake.Define(cronJobs)
	manifest := func(version string) string {
		return `{"apiVersion":"batch/` + version + `","kind":"CronJob","metadata":{"name":"a"}}`
	}
	env := newUnwatchedEnv(t, server, nil)
	env.mustRun(create(manifest("v1beta1"), ""))

	cronJobs.Version = "v1"
	fake.Define(cronJobs)
	const removedVersion = `no matches for kind "CronJob" in version "batch/v1beta1"`
	if got := env.run(create(manifest("v1beta1"), "").op("default")); !strings.Contains(got.stderr, removedVersion) {
		t.Errorf("after the upgrade: %+v", got)
	}
	env.mustRun(create(manifest("v1"), ""))

	fake.Undefine("batch", "cronjobs")
	for _, want := range []string{"could not find the requested resource", `no matches for kind "CronJob"`} {
		if got := env.run(create(manifest("v1"), "").op("default")); !strings.Contains(got.stderr, want) {
			t.Errorf("after the API was disabled: %+v, want %q", got, want)
		}
	}
}

func TestCreate_IsNotRepeatedWhenKindChangesDuringOperation(t *testing.T) {
	invariant.AtMostOnce(t)
	widgets := widgetDefinition{"Widget", "widgets", "Namespaced", []string{"v1"}, true, "toys"}
	server := embedded.Start(t)
	admin := newUnwatchedEnv(t, server, nil)
	admin.mustRun(create(widgets.crd(), ""))
	var writes []string
	env := newUnwatchedEnv(t, server, func(r *http.Request) *http.Response {
		if r.Method == http.MethodPost {
			writes = append(writes, path.Base(r.URL.Path))
		}
		if strings.HasSuffix(r.URL.Path, "/widgets") {
			admin.run(del("crd", "widgets.example.com", "").op("default"))
			widgets.plural = "widgetries"
			admin.run(create(widgets.crd(), "").op("default"))
		}
		return nil
	})
	const generated = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"generateName":"once-"}}`
	got := env.run(create(generated+widgets.manifest("a"), "").op("default"))
	if got.exitCode != 1 || !slices.Equal(writes, []string{"configmaps", "widgets"}) {
		t.Errorf("%+v after the writes %v", got, writes)
	}
	env.mustRun(create(widgets.manifest("a"), ""))
}

// The fake OpenAPI documents stand for an API server whose upgrade changes a schema, but no kind.
func TestSchemas_AreReadAgainAfterIndexExpires(t *testing.T) {
	release := "before"
	env := newUnwatchedEnv(t, embedded.Start(t), func(r *http.Request) *http.Response {
		body := `{"paths":{},"components":{"schemas":{"` + r.URL.Query().Get("hash") + `":{}}}}`
		if r.URL.Path == "/openapi/v3" {
			body = `{"paths":{"api/v1":{"serverRelativeURL":"/openapi/v3/api/v1?hash=` + release + `"}}}`
		}
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body)), Request: r}
	})
	expectRelease := func(at time.Time, want string) {
		t.Helper()
		root := openAPIRoot{
			ctx: t.Context(), schemas: env.executor.schemas, client: env.cluster.Client(t.Context()), createdAt: at,
		}
		schemas, err := root.SchemasForGV(schema.GroupVersion{Version: "v1"})
		must.NoError(t, err)
		if schemas[want] == nil {
			t.Errorf("got the schemas %v, want %q", schemas, want)
		}
	}
	firstApplyAt := time.Now()
	expectRelease(firstApplyAt, "before")
	release = "after"
	expectRelease(firstApplyAt, "before")
	env.executor.schemas.indexReadAt = firstApplyAt.Add(-6 * time.Second)
	expectRelease(firstApplyAt, "after")
}
