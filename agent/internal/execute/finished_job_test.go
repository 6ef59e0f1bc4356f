package execute

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestGet_ReturnsResultOfDeletedJob(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	batch := kubernetes.NewForConfigOrDie(loadAdminConfig(t, env.kubeconfig)).BatchV1()
	defer utilnet.CloseIdleConnectionsFor(batch.RESTClient().(*rest.RESTClient).Client.Transport)
	jobs := batch.Jobs(env.agentNS)
	const complete = `"succeeded":1,"completionTime":"2026-01-01T00:00:01Z",
		"conditions":[{"type":"SuccessCriteriaMet","status":"True"},{"type":"Complete","status":"True"}]`
	const failed = `"conditions":[{"type":"FailureTarget","status":"True"},{"type":"Failed","status":"True"}]`
	for name, c := range map[string]struct{ status, version, want string }{
		"complete": {complete, "", `"Complete"`},
		"expired":  {complete, "1", `"Complete"`},
		"failed":   {failed, "", `"Failed"`},
		"running":  {`"active":1`, "", "not found"},
	} {
		job := &batchv1.Job{}
		must.NoError(t, json.Unmarshal([]byte(`{"metadata":{"name":"`+name+`"},"spec":{"managedBy":"example.com/test",
			"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"a","image":"a"}]}}}}`), job))
		job, err := jobs.Create(t.Context(), job, metav1.CreateOptions{})
		must.NoError(t, err)
		_, err = jobs.Patch(t.Context(), name, types.MergePatchType,
			[]byte(`{"status":{"startTime":"2026-01-01T00:00:00Z",`+c.status+`}}`), metav1.PatchOptions{}, "status")
		must.NoError(t, err)
		must.NoError(t, jobs.Delete(t.Context(), name,
			metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)}))

		op := get("job", name).op(env.agentNS)
		if out := env.run(op); !strings.Contains(out.stderr, "not found") {
			t.Errorf("%s: an ordinary read returned %+v", name, out)
		}
		op.GetGet().WaitAfterVersion = cmp.Or(c.version, job.ResourceVersion)
		if out := env.run(op); !strings.Contains(out.stdout+out.stderr, c.want) {
			t.Errorf("%s: got %+v, want %s", name, out, c.want)
		}
	}
}

// NotFound fails the stage, so a Get must return another error while the Job's result may still be available.
func TestGet_ReportsDeletedJobAsNotFoundOnlyIfResultIsLost(t *testing.T) {
	const job = `{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"a","deletionTimestamp":"2000-01-01T00:00:00Z"},
"status":{"conditions":[{"type":"Complete","status":"True"}]}}`
	complete := respondEvent("DELETED", job)
	incomplete := respondEvent("DELETED", strings.Replace(job, "True", "False", 1))
	expired := respondError(http.StatusGone, metav1.StatusReasonExpired, "too old resource version: 5 (7)")
	silent := func(_ http.RoundTripper, r *http.Request) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	outage := slices.Repeat([]watchInterceptor{respondServerError}, maxReplayRetries+1)

	for name, c := range map[string]struct {
		kind    string
		watches []watchInterceptor
		want    metav1.StatusReason
	}{
		"transient error": {"job", []watchInterceptor{respondServerError, respondOK(""), complete}, ""},
		"shorter history": {"job", []watchInterceptor{expired, complete}, ""},
		"outage":          {"job", outage, metav1.StatusReasonInternalError},
		"false condition": {"job", []watchInterceptor{incomplete}, metav1.StatusReasonNotFound},
		"forbidden":       {"job", []watchInterceptor{respondForbidden}, metav1.StatusReasonNotFound},
		"no history":      {"job", []watchInterceptor{expired, expired}, metav1.StatusReasonNotFound},
		"no event":        {"job", []watchInterceptor{silent}, metav1.StatusReasonNotFound},
		"another kind":    {"pod", nil, metav1.StatusReasonNotFound},
	} {
		t.Run(name, func(t *testing.T) {
			runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
				f.script(append([]watchInterceptor{forward}, c.watches...)...)
				op := get(c.kind, "a").op("default")
				op.GetGet().WaitAfterVersion = "5"

				outcome, stdout := f.run(op)

				if failureReason(outcome) != c.want || strings.Contains(stdout, "deletionTimestamp") {
					t.Errorf("got %v and %q, want the reason %q", outcome, stdout, c.want)
				}
			})
		})
	}
}
