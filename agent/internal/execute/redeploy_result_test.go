package execute

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestFirstError_UnwrapsNestedLists(t *testing.T) {
	list := utilerrors.NewAggregate([]error{io.EOF, errors.New("second")})
	for _, err := range []error{io.EOF, list, utilerrors.NewAggregate([]error{list})} {
		if got := firstError(err); got.Error() != io.EOF.Error() {
			t.Errorf("%v: got %v, want only the first error", err, got)
		}
	}
}

// dryRunRedeploy creates a resource, and redeploys it with the given responses. The first request reads the resource.
func (f *diagnoseFixture) dryRunRedeploy(manifest string, responses ...watchInterceptor) *linkv1.DryRunResult {
	f.t.Helper()
	live := &unstructured.Unstructured{}
	must.NoError(f.t, live.UnmarshalJSON([]byte(f.mustRun(apply(manifest).op("default")))))
	resource, _ := meta.UnsafeGuessKindToResource(live.GroupVersionKind())

	f.script(responses...)
	return f.DryRunRedeploy(f.t.Context(), &linkv1.DeployedResource{Group: resource.Group, Version: resource.Version,
		Resource: resource.Resource, Namespace: live.GetNamespace(), Name: live.GetName()})
}

func TestDryRunRedeploy_ClassifiesFailures(t *testing.T) {
	const role = redeployRBAC + "kind: Role\nmetadata: {name: a}"
	const unknown, rejected = linkv1.DryRunResult_STATE_UNKNOWN, linkv1.DryRunResult_STATE_REJECTED
	allowed, denied := respondOK(`{"status":{"allowed":true}}`), respondOK(`{"status":{"allowed":false}}`)
	tooLarge := respondError(http.StatusRequestEntityTooLarge, metav1.StatusReasonRequestEntityTooLarge, "")
	policy := respondError(http.StatusUnprocessableEntity, metav1.StatusReasonInvalid, "")

	for name, c := range map[string]struct {
		responses []watchInterceptor
		want      linkv1.DryRunResult_State
	}{
		"rejected read": {[]watchInterceptor{respondBadRequest}, unknown},
		"retried reads": {
			[]watchInterceptor{respondServerError, forward, respondServerError, forward, policy}, rejected},
		"bad request":   {[]watchInterceptor{forward, forward, respondBadRequest}, rejected},
		"too large":     {[]watchInterceptor{forward, forward, tooLarge}, rejected},
		"admission":     {[]watchInterceptor{forward, forward, respondForbidden, allowed}, rejected},
		"failed review": {[]watchInterceptor{forward, forward, respondForbidden, respondBadRequest}, unknown},
		"incomplete review": {
			[]watchInterceptor{forward, forward, respondForbidden, denied, respondBadRequest}, unknown},
		"missing reference": {[]watchInterceptor{forward, forward, respondNotFound, allowed, allowed}, unknown},
	} {
		t.Run(name, func(t *testing.T) {
			runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
				got := f.dryRunRedeploy(role, c.responses...)
				if got.GetState() != c.want {
					t.Errorf("got %v, want %s", got, c.want)
				}
			})
		})
	}
}

func TestDryRunRedeploy_HasNoVerdictAfterPanic(t *testing.T) {
	withoutCluster := &Executor{log: slog.New(slog.DiscardHandler)}
	got := withoutCluster.DryRunRedeploy(t.Context(), &linkv1.DeployedResource{})
	if got.GetState() != linkv1.DryRunResult_STATE_UNKNOWN || strings.Contains(got.GetMessage(), "nil pointer") {
		t.Errorf("got %v, want an unknown result without the panic's value", got)
	}
}

func TestDryRunRedeploy_RedactsAndLimitsMessage(t *testing.T) {
	for name, message := range map[string]string{
		"quoted object": `denied {"apiVersion":"v1","kind":"ConfigMap","data":{"k":"hunter2"}}`,
		"long":          "denied " + strings.Repeat("word ", maxDryRunMessageLength),
	} {
		t.Run(name, func(t *testing.T) {
			runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
				rejection := respondError(http.StatusBadRequest, metav1.StatusReasonBadRequest, message)
				got := f.dryRunRedeploy(configMap, forward, forward, rejection).GetMessage()
				if !strings.HasPrefix(got, "denied") || strings.Contains(got, "hunter2") {
					t.Errorf("got %q", got)
				}
				if length := utf8.RuneCountInString(got); length > maxDryRunMessageLength {
					t.Errorf("the message has %d characters", length)
				}
			})
		})
	}
}

func TestDryRunResult_FitsInFrame(t *testing.T) {
	text := "\xff" + strings.Repeat("x", 2*maxDryRunMessageLength)
	result := unknownResult(text)
	result.DroppedFields = droppedFields(slices.Repeat([]string{`unknown field "` + text + `"`}, 2*maxDroppedFields))

	encoded, err := proto.Marshal(result)

	must.NoError(t, err)
	const overheadBytes = 200
	if limit := maxDryRunMessageLength + maxDroppedFields*maxFieldPathBytes + overheadBytes; len(encoded) > limit {
		t.Errorf("the result has %d bytes, want at most %d", len(encoded), limit)
	}
}
