package execute

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/controllers"
	"github.com/fairlead/fairlead/testenv/embedded"
)

func startClusterWithControllers(t *testing.T) *rest.Config {
	t.Helper()
	admin := embedded.Start(t)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- controllers.Run(ctx, admin) }()
	t.Cleanup(func() {
		cancel()
		must.NoError(t, <-done)
	})
	return admin
}

// diagnoseFixture is an executor for an embedded cluster whose requests are recorded.
type diagnoseFixture struct {
	*Executor

	t  *testing.T
	mu sync.Mutex
	// requests holds the resource requests of the last Get.
	requests []*http.Request
	// intercept handles resource requests if it is set.
	intercept watchInterceptor
}

func newDiagnoseFixture(t *testing.T, admin *rest.Config) *diagnoseFixture {
	t.Helper()
	f := &diagnoseFixture{t: t}
	restConfig := rest.CopyConfig(admin)
	restConfig.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripFunc(func(r *http.Request) (*http.Response, error) {
			if requiredPermission(r) == "" {
				return next.RoundTrip(r)
			}
			f.mu.Lock()
			f.requests = append(f.requests, r)
			intercept := f.intercept
			f.mu.Unlock()
			if intercept == nil {
				return next.RoundTrip(r)
			}
			return intercept(next, r)
		})
	})
	c, err := cluster.New(config.Account{Name: "test"}, cluster.Options{
		Access:         &credentials.ClusterAccess{RESTConfig: restConfig, DefaultNamespace: "default"},
		RequestTimeout: time.Minute,
	})
	must.NoError(t, err)
	t.Cleanup(c.Close)
	f.Executor = New(c, Options{})
	f.diagnoseTimeout = time.Minute
	return f
}

func (f *diagnoseFixture) create(namespace, manifest string) {
	f.t.Helper()
	if o := f.Run(f.t.Context(), create(manifest, "").op(namespace), io.Discard); len(o.GetFailures()) > 0 {
		f.t.Fatal(o.GetFailures())
	}
}

// get runs a Get with diagnose, which must succeed and print the object.
func (f *diagnoseFixture) get(namespace, kind string, logLines uint32) []*linkv1.Cause {
	f.t.Helper()
	f.requests = nil
	op := get(kind, "web").op(namespace)
	op.GetGet().Diagnose, op.GetGet().LogLines, op.Caller = true, logLines, &linkv1.Caller{User: "alice"}
	var stdout bytes.Buffer
	o := f.Run(f.t.Context(), op, &stdout)
	if o.GetState() != linkv1.Outcome_STATE_DONE || len(o.GetFailures()) > 0 || !json.Valid(stdout.Bytes()) {
		f.t.Fatalf("got outcome %v and output %q", o, &stdout)
	}
	return o.GetCauses()
}

// await returns the first cause as soon as it affects the given number of pods and is not transient.
func (f *diagnoseFixture) await(namespace, kind string, pods uint32) *linkv1.Cause {
	f.t.Helper()
	var causes []*linkv1.Cause
	defer func() {
		if f.t.Failed() {
			f.t.Logf("last causes: %v", causes)
		}
	}()
	must.Eventually(f.t, 30*time.Second, "a cause", func() bool {
		causes = f.get(namespace, kind, 0)
		return len(causes) > 0 && causes[0].GetPodCount() == pods && !causes[0].GetTransient()
	})
	return causes[0]
}

func (f *diagnoseFixture) permissions() []string {
	var permissions []string
	for _, r := range f.requests {
		permissions = append(permissions, requiredPermission(r))
	}
	return permissions
}

// workloadManifest returns a workload named "web". extra is added to the pod's spec, and starts with a comma.
func workloadManifest(kind string, replicas int, tag, extra string) string {
	spec := `{"containers":[{"name":"app","image":"example.com/web:` + tag + `"}]` + extra + `}`
	template := `"template":{"metadata":{"labels":{"app":"web"}},"spec":` + spec + `}`
	const selector = `"selector":{"matchLabels":{"app":"web"}},`
	apiVersion := "apps/v1"
	switch kind {
	case "Pod":
		apiVersion = "v1"
	case "Job":
		apiVersion, spec = "batch/v1", `{"backoffLimit":0,`+template+`}`
	case "DaemonSet":
		spec = `{` + selector + template + `}`
	default:
		spec = fmt.Sprintf(`{"replicas":%d,%s%s}`, replicas, selector, template)
	}
	return fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":"web"},"spec":%s}`, apiVersion, kind, spec)
}

func namespaceManifest(name string) string {
	return `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"` + name + `"}}`
}

func jsonResponse(code int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: code, Header: http.Header{"Content-Type": {"application/json"}},
		Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestDiagnose_FindsCausesWithViewRole(t *testing.T) {
	t.Parallel()
	admin, view := startClusterWithControllers(t), rolePermissions(t, "rbac-view")
	const (
		quota = `{"apiVersion":"v1","kind":"ResourceQuota","metadata":{"name":"q"},"spec":{"hard":{"pods":"0"}}}`
		claim = `{"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"data"},"spec":{"storageClassName":"none",
			"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}`
		denied = "cannot create pods: exceeded quota: q, requested: pods=1, limited: pods=0"
	)
	for i, c := range []struct {
		kind, tag, extra, before string
		pods                     uint32
		want                     string
	}{
		{kind: "Deployment", tag: "missing", pods: 2, want: `cannot pull image "example.com/web:missing": not found`},
		{kind: "Deployment", tag: "unready", pods: 9, want: "readiness probe failed"},
		{kind: "ReplicaSet", tag: "crash", pods: 2, want: "crash loop, last exit code 1"},
		{kind: "StatefulSet", tag: "oom", pods: 1, want: "out of memory (OOMKilled), exit code 137"},
		{kind: "Job", tag: "crash", extra: `,"restartPolicy":"Never"`, pods: 1, want: "exited with code 1"},
		{kind: "ReplicaSet", tag: "ok", extra: `,"volumes":[{"name":"v","secret":{"secretName":"tls"}}]`, pods: 1,
			want: `Secret "tls" not found`},
		{kind: "Deployment", tag: "ok", extra: `,"nodeSelector":{"disk":"none"}`, pods: 1,
			want: "cannot be scheduled: node(s) didn't match Pod's node affinity/selector"},
		{kind: "Deployment", tag: "ok", before: claim, pods: 1,
			extra: `,"volumes":[{"name":"v","persistentVolumeClaim":{"claimName":"data"}}]`,
			want:  `PersistentVolumeClaim "data" is not bound (storage class "none")`},
		{kind: "Deployment", tag: "ok", before: quota, want: denied},
		{kind: "StatefulSet", tag: "ok", before: quota, want: denied},
		{kind: "DaemonSet", tag: "ok", before: quota, want: denied},
	} {
		t.Run(c.kind+" "+c.want, func(t *testing.T) {
			f, namespace := newDiagnoseFixture(t, admin), fmt.Sprint("case-", i)
			f.create("", namespaceManifest(namespace))
			if c.before != "" {
				f.create(namespace, c.before)
			}
			f.create(namespace, workloadManifest(c.kind, max(int(c.pods), 1), c.tag, c.extra))
			if cause := f.await(namespace, c.kind, c.pods); cause.GetMessage() != c.want ||
				len(cause.GetLogLines()) > 0 {
				t.Errorf("got %v, want the message %q and no log lines", cause, c.want)
			}
			f.get(namespace, c.kind, 5)
			if c.tag == "missing" && slices.Contains(f.permissions(), "get pods/log") {
				t.Error("the log of a container that never started was requested")
			}
			for _, r := range f.requests {
				if !view[requiredPermission(r)] || !strings.Contains(r.URL.Path, "/namespaces/"+namespace+"/") {
					t.Errorf("%s is outside the view role or the namespace", r.URL)
				}
			}
		})
	}
}

func TestDiagnose_Reads(t *testing.T) {
	t.Parallel()
	admin := startClusterWithControllers(t)
	setup := newDiagnoseFixture(t, admin)
	setup.create("default", workloadManifest("Deployment", 5, "crash", ""))
	setup.await("default", "Deployment", 5)
	// intercepting returns a fixture that handles the requests that need a permission with handle.
	intercepting := func(t *testing.T, permission string, handle watchInterceptor) *diagnoseFixture {
		f := newDiagnoseFixture(t, admin)
		f.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if requiredPermission(r) == permission {
				return handle(next, r)
			}
			return next.RoundTrip(r)
		}
		return f
	}

	t.Run("none for another kind", func(t *testing.T) {
		f := newDiagnoseFixture(t, admin)
		f.create("default", `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"web"}}`)
		if causes := f.get("default", "ConfigMap", 5); len(causes) > 0 || len(f.requests) != 1 {
			t.Errorf("got causes %v and requests %q", causes, f.permissions())
		}
	})
	t.Run("none without diagnose", func(t *testing.T) {
		f := newDiagnoseFixture(t, admin)
		if o := f.Run(t.Context(), get("Deployment", "web").op("default"), io.Discard); len(o.GetCauses()) > 0 ||
			len(f.requests) != 1 {
			t.Errorf("got outcome %v and requests %q", o, f.permissions())
		}
	})
	t.Run("log only on request", func(t *testing.T) {
		f := newDiagnoseFixture(t, admin)
		f.get("default", "Deployment", 0)
		want := slices.Concat([]string{"get deployments.apps", "list replicasets.apps", "list pods"},
			slices.Repeat([]string{"list events"}, maxEventSubjects+1))
		if !slices.Equal(f.permissions(), want) {
			t.Errorf("got requests %q, want %q", f.permissions(), want)
		}
		if causes := f.get("default", "Deployment", 2); len(causes) != 1 || len(causes[0].GetLogLines()) != 2 {
			t.Errorf("got %v, want one cause with two log lines", causes)
		}
	})
	t.Run("impersonate the caller", func(t *testing.T) {
		f := newDiagnoseFixture(t, admin)
		f.impersonation = config.Impersonation{Enabled: true}
		f.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if user := r.Header.Get("Impersonate-User"); user != "alice" {
				t.Errorf("%s impersonates %q", r.URL, user)
			}
			r = r.Clone(r.Context())
			r.Header.Del("Impersonate-User") // The test cluster grants alice nothing.
			return next.RoundTrip(r)
		}
		if causes := f.get("default", "Deployment", 2); len(causes) != 1 {
			t.Errorf("got %v, want one cause", causes)
		}
	})
	for permission, want := range map[string]int{
		"list replicasets.apps": 0, "list pods": 0, "list events": 1, "get pods/log": 1,
	} {
		t.Run("denied "+permission, func(t *testing.T) {
			f := intercepting(t, permission, func(http.RoundTripper, *http.Request) (*http.Response, error) {
				return jsonResponse(http.StatusForbidden, `{"kind":"Status","apiVersion":"v1","status":"Failure","code":403}`)
			})
			if causes := f.get("default", "Deployment", 2); len(causes) != want {
				t.Errorf("got %v, want %d causes", causes, want)
			}
		})
	}
	t.Run("explain missing log lines", func(t *testing.T) {
		f := intercepting(t, "get pods/log", func(http.RoundTripper, *http.Request) (*http.Response, error) {
			return jsonResponse(http.StatusInternalServerError,
				`{"kind":"Status","apiVersion":"v1","status":"Failure","code":500,"message":"no route to the kubelet"}`)
		})
		want := "log lines are unavailable: no route to the kubelet"
		if causes := f.get("default", "Deployment", 2); len(causes) != 1 ||
			!slices.Contains(causes[0].GetLogLines(), want) {
			t.Errorf("got %v, want the line %q", causes, want)
		}
	})
	t.Run("stop at the timeout", func(t *testing.T) {
		f := intercepting(t, "list replicasets.apps", func(_ http.RoundTripper, r *http.Request) (*http.Response,
			error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		})
		f.diagnoseTimeout = 10 * time.Millisecond
		if causes := f.get("default", "Deployment", 2); len(causes) > 0 {
			t.Errorf("got %v, want no cause", causes)
		}
	})
	t.Run("stop at the page limit", func(t *testing.T) {
		f := intercepting(t, "list pods", func(http.RoundTripper, *http.Request) (*http.Response, error) {
			return jsonResponse(http.StatusOK, `{"metadata":{"continue":"more"},"items":[{}]}`)
		})
		if f.get("default", "Deployment", 0); len(f.requests) != 2+maxDiagnosePages {
			t.Errorf("got requests %q", f.permissions())
		}
	})
	t.Run("take the time from the API server", func(t *testing.T) {
		age := func(date time.Time) uint64 {
			f := intercepting(t, "list replicasets.apps", func(next http.RoundTripper, r *http.Request) (*http.Response,
				error) {
				response, err := next.RoundTrip(r)
				if err == nil {
					response.Header.Set("Date", date.Format(http.TimeFormat))
				}
				return response, err
			})
			return f.await("default", "Deployment", 5).GetAgeMs()
		}
		past, future := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)
		if young, old := age(past), age(future); young != 0 || old < uint64((365*24*time.Hour).Milliseconds()) {
			t.Errorf("got ages of %d ms for a past date and %d ms for a future date", young, old)
		}
	})
}

func TestDiagnose_ConfirmsReadyWorkload(t *testing.T) {
	t.Parallel()
	f, start := newDiagnoseFixture(t, startClusterWithControllers(t)), time.Now()
	f.create("default", workloadManifest("ReplicaSet", 1, "ok", ""))
	must.Eventually(t, 30*time.Second, "a ready ReplicaSet", func() bool {
		var stdout bytes.Buffer
		f.Run(t.Context(), get("ReplicaSet", "web").op("default"), &stdout)
		return strings.Contains(stdout.String(), `"availableReplicas":1`)
	})
	f.stages.observe(&linkv1.Caller{Execution: "run:disable"},
		&linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{}}})
	for name, c := range map[string]struct {
		age       time.Duration
		listError int
		execution string
		want      linkv1.Cause_Type
	}{
		"young pod":           {want: linkv1.Cause_TYPE_RECENTLY_STARTED},
		"old pod":             {age: time.Hour},
		"disabled ReplicaSet": {execution: "run:disable"},
		"failed list":         {listError: http.StatusInternalServerError, want: linkv1.Cause_TYPE_UNCONFIRMED},
		"forbidden list":      {listError: http.StatusForbidden},
	} {
		f.requests = nil
		f.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if c.listError != 0 && requiredPermission(r) == "list pods" {
				return jsonResponse(c.listError, "{}")
			}
			response, err := next.RoundTrip(r)
			if err == nil {
				response.Header.Set("Date", start.Add(c.age).UTC().Format(http.TimeFormat))
			}
			return response, err
		}
		op := get("ReplicaSet", "web").op("default")
		op.GetGet().Diagnose, op.Caller = true, &linkv1.Caller{Execution: c.execution}
		outcome := f.Run(t.Context(), op, io.Discard)
		var got linkv1.Cause_Type
		for _, cause := range outcome.GetCauses() {
			got = cause.GetType()
		}
		if got != c.want || (outcome.RestartCount != nil) != (c.listError == 0) || len(outcome.GetFailures()) > 0 {
			t.Errorf("%s: got %v, want the cause %s", name, outcome, c.want)
		}
		if c.listError == 0 && !slices.Equal(f.permissions(), []string{"get replicasets.apps", "list pods"}) {
			t.Errorf("%s: got requests %q", name, f.permissions())
		}
	}
}

// A cause with the timestamp 00:00:00 may have begun at 00:00:00.999, so at 00:00:15 it is only 14 seconds old for
// sure.
func TestDateRecorder_AllowsForRoundedTimestamps(t *testing.T) {
	var now time.Time
	recorder := dateRecorder{date: &now, next: fixedDate("Sat, 01 Jan 2000 00:00:15 GMT")}
	response, err := recorder.RoundTrip(&http.Request{})
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if age := now.Sub(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)); age != 14*time.Second {
		t.Errorf("got an age of %s, want 14s", age)
	}
}

// fixedDate is a fake transport whose responses have this Date header.
type fixedDate string

func (d fixedDate) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{Header: http.Header{"Date": {string(d)}}, Body: http.NoBody}, nil
}

func TestDiagnose_DoesNotConfirmWorkloadAfterFailedList(t *testing.T) {
	const ready = `{"apiVersion":"apps/v1","kind":"KIND","metadata":{"name":"web","generation":1},
"spec":{"replicas":1,"selector":{"matchLabels":{"app":"web"}}},
"status":{"observedGeneration":1,"replicas":1,"updatedReplicas":1,"readyReplicas":1,"availableReplicas":1,
"fullyLabeledReplicas":1}}`
	const address = "private.example.com"
	disconnect := func(http.RoundTripper, *http.Request) (*http.Response, error) { return nil, errors.New(address) }
	unpaginated := respondOK(`{"items":[{}` + strings.Repeat(",{}", maxDiagnosePages*listPageSize) + `]}`)

	for name, c := range map[string]struct {
		kind string
		list watchInterceptor
		want linkv1.Cause_Type
	}{
		"ReplicaSets":      {"Deployment", respondServerError, linkv1.Cause_TYPE_UNCONFIRMED},
		"connection error": {"ReplicaSet", disconnect, linkv1.Cause_TYPE_UNCONFIRMED},
		"interrupted":      {"ReplicaSet", interruptResponse, linkv1.Cause_TYPE_UNCONFIRMED},
		"malformed pod":    {"ReplicaSet", respondOK(`{"items":[{"status":1}]}`), linkv1.Cause_TYPE_UNCONFIRMED},
		"too many pods":    {kind: "ReplicaSet", list: unpaginated}, // A retry would fail in the same way.
	} {
		t.Run(name, func(t *testing.T) {
			runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
				f.script(respondOK(strings.Replace(ready, "KIND", c.kind, 1)), c.list)
				op := get(c.kind, "web").op("default")
				op.GetGet().Diagnose = true

				outcome, _ := f.run(op)

				var got linkv1.Cause_Type
				for _, cause := range outcome.GetCauses() {
					got = cause.GetType()
				}
				if got != c.want || outcome.RestartCount != nil || strings.Contains(outcome.String(), address) {
					t.Errorf("got %v, want the cause %s without a restart count or an address", outcome, c.want)
				}
			})
		})
	}
}

// Only the response for a bare Pod's events has the API server's time, which is needed for the Pod's uptime.
func TestDiagnose_DoesNotConfirmPodWithoutServerTime(t *testing.T) {
	const ready = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"web"},
"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}`
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.script(respondOK(ready), func(http.RoundTripper, *http.Request) (*http.Response, error) {
			return nil, errors.New(injectedFault)
		})
		causes := f.get("default", "Pod", 0)
		if len(causes) != 1 || causes[0].GetType() != linkv1.Cause_TYPE_UNCONFIRMED {
			t.Errorf("got %v, want an unconfirmed cause", causes)
		}
	})
}
