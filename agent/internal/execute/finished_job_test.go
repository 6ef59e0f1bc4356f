package execute

import (
	"cmp"
	"encoding/json"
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
