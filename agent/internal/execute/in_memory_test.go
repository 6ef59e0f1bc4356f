package execute

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/embedded"
)

// newInMemoryCluster returns an embedded cluster that is called without a connection, so that it works with a fake
// clock. The cluster cannot stream, so the test must intercept every watch.
func newInMemoryCluster(t *testing.T) *rest.Config {
	t.Helper()
	server, err := embedded.New(unreachable.Host + ":6443")
	must.NoError(t, err)
	kubeconfig, err := server.Kubeconfig()
	must.NoError(t, err)
	restConfig, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	must.NoError(t, err)

	restConfig.Wrap(func(http.RoundTripper) http.RoundTripper {
		return roundTripFunc(func(r *http.Request) (*http.Response, error) {
			r = r.Clone(r.Context())
			if r.Body == nil {
				r.Body = http.NoBody
			}
			recorder := httptest.NewRecorder()
			server.ServeHTTP(recorder, r)
			return recorder.Result(), nil
		})
	})
	return restConfig
}

// runInMemory runs test with a fake clock and a new in-memory cluster.
func runInMemory(t *testing.T, test func(*testing.T, *diagnoseFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, newDiagnoseFixture(t, newInMemoryCluster(t))) })
}

// run returns the outcome and the output of op, and records its requests.
func (f *diagnoseFixture) run(op *linkv1.Operation) (*linkv1.Outcome, string) {
	f.requests = nil
	var stdout bytes.Buffer
	outcome := f.Run(must.Context(f.t, time.Hour), op, &stdout)
	return outcome, stdout.String()
}

// mustRun returns the output of op, which must succeed.
func (f *diagnoseFixture) mustRun(op *linkv1.Operation) string {
	f.t.Helper()
	outcome, stdout := f.run(op)
	if !hasSucceeded(outcome) {
		f.t.Fatalf("%v: %v", op, outcome)
	}
	return stdout
}

func hasSucceeded(outcome *linkv1.Outcome) bool {
	return outcome.GetState() == linkv1.Outcome_STATE_DONE && len(outcome.GetFailures()) == 0
}

// failureReason returns the status reason of the first failure, or "" after a success.
func failureReason(outcome *linkv1.Outcome) metav1.StatusReason {
	if hasSucceeded(outcome) {
		return ""
	}
	if failures := outcome.GetFailures(); len(failures) > 0 && failures[0].GetReason() != "" {
		return metav1.StatusReason(failures[0].GetReason())
	}
	return "NoStatus"
}

// script handles each of the next resource requests with one of responses. The test fails unless the executor sends
// exactly that many requests.
func (f *diagnoseFixture) script(responses ...watchInterceptor) {
	count := 0
	f.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		count++
		if count > len(responses) {
			return nil, io.ErrClosedPipe
		}
		return responses[count-1](next, r)
	}
	f.t.Cleanup(func() {
		if count != len(responses) {
			f.t.Errorf("got %d requests, want %d: %.20q", count, len(responses), f.permissions())
		}
	})
}

func forward(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	return next.RoundTrip(r)
}

func respondOK(body string) watchInterceptor {
	return func(http.RoundTripper, *http.Request) (*http.Response, error) {
		return jsonResponse(http.StatusOK, body)
	}
}

func respondError(code int, reason metav1.StatusReason, message string) watchInterceptor {
	return func(http.RoundTripper, *http.Request) (*http.Response, error) {
		return jsonResponse(code, statusJSON(code, reason, message))
	}
}

func respondEvent(eventType, object string) watchInterceptor {
	return respondOK(fmt.Sprintf(`{"type":%q,"object":%s}`, eventType, object))
}

func statusJSON(code int, reason metav1.StatusReason, message string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"Status","status":"Failure","code":%d,"reason":%q,"message":%q}`,
		code, reason, message)
}

// injectedFault is the message of the errors that tests inject.
const injectedFault = "injected fault"

var (
	respondBadRequest  = respondError(http.StatusBadRequest, metav1.StatusReasonBadRequest, injectedFault)
	respondForbidden   = respondError(http.StatusForbidden, metav1.StatusReasonForbidden, injectedFault)
	respondNotFound    = respondError(http.StatusNotFound, metav1.StatusReasonNotFound, injectedFault)
	respondConflict    = respondError(http.StatusConflict, metav1.StatusReasonConflict, injectedFault)
	respondServerError = respondError(http.StatusInternalServerError, metav1.StatusReasonInternalError, injectedFault)
)
