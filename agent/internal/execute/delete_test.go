package execute

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDelete_ChecksPreconditions(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	var output bytes.Buffer
	env.execute(t.Context(), apply(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"guarded"}}`).op(env.agentNS),
		&output)
	var live unstructured.Unstructured
	must.NoError(t, live.UnmarshalJSON(output.Bytes()))
	uid, version := string(live.GetUID()), live.GetResourceVersion()
	for _, c := range []struct{ uid, version, want string }{
		{"other", version, "Conflict"}, {uid, "1", "Conflict"}, {uid, version, ""},
	} {
		o := env.execute(t.Context(), &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{
			Kind: "cm", Namespace: env.agentNS, Name: "guarded", Uid: c.uid, ResourceVersion: c.version}}}, io.Discard)
		got := ""
		for _, failure := range o.GetFailures() {
			got = failure.GetReason()
		}
		if got != c.want || c.want == "" && len(o.GetEffects()) != 1 {
			t.Errorf("UID %s and resourceVersion %s: got %v, want the reason %q", c.uid, c.version, o, c.want)
		}
	}
}

func TestDelete_WaitsUntilResourceIsGone(t *testing.T) {
	const old = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"cm","uid":"old","resourceVersion":"1"}}`
	recreated := strings.Replace(old, "old", "new", 1)
	exists, closeWatch := respondOK(old), respondOK("")
	status := respondOK(`{"apiVersion":"v1","kind":"Status","status":"Success","details":{"uid":"old"}}`)
	statusWithoutUID := respondOK(`{"apiVersion":"v1","kind":"Status","status":"Success"}`)
	watchError := respondEvent("ERROR", statusJSON(http.StatusGone, metav1.StatusReasonExpired, injectedFault))
	notAllowed := respondError(http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed, injectedFault)
	gracePeriod := slices.Repeat([]watchInterceptor{respondForbidden}, int(forbiddenGracePeriod/watchRetryDelay))

	// The first response is for the delete. Each successful read is followed by a watch.
	for name, responses := range map[string][]watchInterceptor{
		"deleted during the watch":   {exists, exists, respondEvent("DELETED", old)},
		"modified during the watch":  {exists, exists, respondEvent("MODIFIED", old), respondNotFound},
		"recreated during the watch": {exists, exists, respondEvent("ADDED", recreated)},
		"recreated before the read":  {exists, respondOK(recreated)},
		"recreated after a status":   {status, respondOK(recreated)},
		"unknown UID":                {statusWithoutUID, exists, respondEvent("MODIFIED", old), respondNotFound},
		"failed read":                {exists, respondBadRequest, respondNotFound},
		"closed watch":               {exists, exists, closeWatch, respondNotFound},
		"expired watch":              {exists, exists, watchError, respondNotFound},
		"forbidden watch":            {exists, exists, respondForbidden, respondNotFound},
		"never readable":             {exists, respondForbidden},
		"kind without reads":         {exists, notAllowed},
		"no longer readable": slices.Concat([]watchInterceptor{exists, exists, closeWatch, respondForbidden},
			gracePeriod),
	} {
		t.Run(name, func(t *testing.T) {
			runInMemory(t, func(_ *testing.T, f *diagnoseFixture) {
				f.script(responses...)
				f.mustRun(del("cm", "cm", "").op("default"))
			})
		})
	}
}

func TestDelete_ReportsPartialFailureWithoutWaiting(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.create("default", configMap+strings.Replace(configMap, `"cm"`, `"other"`, 1))
		f.script(forward, respondForbidden, forward)

		outcome, _ := f.run(del("cm", "", "a=b").op("default"))

		effects := outcome.GetEffects()
		if !reportsInjectedFault(outcome) || len(effects) != 1 || effects[0].GetName() != "other" {
			t.Errorf("got %v, want a failure and only the second deletion", outcome)
		}
	})
}

// A gateway or a disabled API responds with 404 although the resource exists.
func TestDelete_DoesNotIgnoreMissingPath(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.script(func(http.RoundTripper, *http.Request) (*http.Response, error) {
			return jsonResponse(http.StatusNotFound, "404 page not found")
		})
		if outcome, _ := f.run(del("cm", "cm", "", "--ignore-not-found=true").op("default")); hasSucceeded(outcome) {
			t.Errorf("got %v", outcome)
		}
	})
}

func TestDelete_SendsOptions(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		var got metav1.DeleteOptions
		f.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			got = metav1.DeleteOptions{}
			must.NoError(t, json.NewDecoder(r.Body).Decode(&got))
			return respondNotFound(next, r)
		}
		background := new(metav1.DeletePropagationBackground)
		for flag, want := range map[string]metav1.DeleteOptions{
			"":                     {PropagationPolicy: background},
			"--grace-period=0":     {PropagationPolicy: background, GracePeriodSeconds: new(int64(0))},
			"--cascade=Orphan":     {PropagationPolicy: new(metav1.DeletePropagationOrphan)},
			"--cascade=foreground": {PropagationPolicy: new(metav1.DeletePropagationForeground)},
		} {
			f.run(del("pod", "web", "", flag).op("default"))
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%q (- want, + got):\n%s", flag, diff)
			}
		}
	})
}

func TestDelete_DoesNotSucceedWhileResourceIsUnreadable(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.create("default", configMap)
		f.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodGet {
				return respondServerError(next, r)
			}
			return next.RoundTrip(r)
		}

		outcome := f.Run(must.Context(t, time.Minute), del("cm", "cm", "").op("default"), io.Discard)

		if outcome.GetState() != linkv1.Outcome_STATE_CANCELLED || len(outcome.GetEffects()) != 1 {
			t.Errorf("got %v, want a timeout and the accepted deletion", outcome)
		}
	})
}

func TestDelete_ReportsClusterScopedResourceWithoutNamespace(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.create("", namespaceManifest("old"))
		outcome, _ := f.run(del("namespace", "old", "", "--wait=false").op("default"))
		if effects := outcome.GetEffects(); len(effects) != 1 || effects[0].GetNamespace() != "" {
			t.Errorf("got %v, want one effect without a namespace", outcome)
		}
	})
}
