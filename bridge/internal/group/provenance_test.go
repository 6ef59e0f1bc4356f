package group

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/stagetest"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	executionAnnotation = "provenance.spinnaker.io/execution-id"
	deployerAnnotation  = "provenance.spinnaker.io/deployed-by"
	// defaultCanarySoak is how long the canary of a group with the default settings soaks.
	defaultCanarySoak = time.Minute
)

// renderRelease returns a ConfigMap and the Deployment that uses it. They have no provenance if execution is empty.
func renderRelease(image, execution string) []string {
	annotations := `"artifact.spinnaker.io/type":"kubernetes/any"`
	if execution != "" {
		annotations += fmt.Sprintf(`,%q:%q,%q:%q`, executionAnnotation, execution, deployerAnnotation, "user-"+execution)
	}
	metadata := fmt.Sprintf(`"metadata":{"name":"web","namespace":"shops","annotations":{%s}}`, annotations)
	return []string{
		`{"apiVersion":"v1","kind":"ConfigMap",` + metadata + `,"data":{"page":"<p>"}}`,
		`{"apiVersion":"apps/v1","kind":"Deployment",` + metadata + `,"spec":{"replicas":1,` +
			`"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},"spec":{` +
			`"containers":[{"name":"app","image":"` + image + `","envFrom":[{"configMapRef":{"name":"web"}}]}]}}}}`,
	}
}

func (e *fakeEnvironment) mustRun(operation string, commands ...*clouddriverv1.RolloutRequest_Command) {
	e.t.Helper()
	id, plan := rand.Text(), &clouddriverv1.RolloutRequest_Plan{}
	for i := range commands {
		plan.Commands = append(plan.Commands, uint32(i))
	}
	request := &clouddriverv1.RolloutRequest{Id: id, Task: id, Execution: id, Account: e.Name(), User: "pipeline",
		Operation: operation, Commands: commands, Plans: []*clouddriverv1.RolloutRequest_Plan{plan}}
	for _, frame := range e.Rollout(request) {
		if result := frame.GetResult(); result != nil && result.GetError() == "" {
			return
		}
	}
	e.t.Fatalf("%s did not succeed", operation)
}

func (e *fakeEnvironment) deployRelease(image, execution string) {
	e.t.Helper()
	var commands []*clouddriverv1.RolloutRequest_Command
	for _, manifest := range renderRelease(image, execution) {
		commands = append(commands, &clouddriverv1.RolloutRequest_Command{
			Arguments: strings.Fields("apply -o json -f -"), Stdin: []byte(manifest),
		})
	}
	e.mustRun("KubernetesDeployManifestOperation", commands...)
}

// expectRelease checks the image and the provenance of each member's Deployment, and of its last applied manifest.
func (e *fakeEnvironment) expectRelease(image, execution string) {
	e.t.Helper()
	for cluster := range e.servers {
		items, err := e.List(cluster, "Deployment")
		must.NoError(e.t, err)
		live := kube.Object(items[0].Object)
		for name, o := range map[string]kube.Object{"the Deployment": live, "its last manifest": live.LastApplied()} {
			got := o.NestedObject("spec", "template", "spec").ListField("containers")[0].StringField("image")
			if got != image || o.Annotation(executionAnnotation) != execution {
				e.t.Errorf("cluster %d: %s has %s of execution %q, want %s of %q", cluster, name, got,
					o.Annotation(executionAnnotation), image, execution)
			}
		}
	}
}

// withRerun runs a test after the deploys of two releases. The test receives their executions, and an execution with
// which to repeat the second.
func withRerun(t *testing.T, test func(e *fakeEnvironment, first, second, rerun string)) {
	for name, executions := range map[string][3]string{
		"without provenance":        {"", "", ""},
		"with provenance":           {"A", "B", "C"},
		"after provenance is added": {"", "", "C"},
		"after it is disabled":      {"A", "B", ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newFakeEnvironment(t)
				e.SetGroup(stagetest.Group{Members: []int{0, 1, 2}})
				e.deployRelease("web:1", executions[0])
				e.deployRelease("web:2", executions[1])
				test(e, executions[0], executions[1], executions[2])
			})
		})
	}
}

func TestProvenance_RollbackSkipsRerun(t *testing.T) {
	withRerun(t, func(e *fakeEnvironment, first, _, rerun string) {
		e.deployRelease("web:2", rerun)
		e.expectRelease("web:2", rerun)

		must.NoError(e.t, e.RollBack(""))
		e.expectRelease("web:1", first)
	})
}

func TestProvenance_RerunDoesNotSoak(t *testing.T) {
	withRerun(t, func(e *fakeEnvironment, _, second, rerun string) {
		spec := groupspec.Default()
		spec.Name, spec.Accounts = e.Name(), e.Accounts()[:1]
		e.fixture.withLock(func() { e.fixture.specs = []groupspec.Spec{spec} })
		soaks := func(image, execution string) bool {
			startedAt := time.Now()
			e.deployRelease(image, execution)
			return time.Since(startedAt) >= defaultCanarySoak
		}

		if !soaks("web:3", second) {
			e.t.Error("the new release did not soak")
		}
		if soaks("web:3", rerun) {
			e.t.Error("the rerun soaked")
		}
	})
}

func TestProvenance_IsNoDifference(t *testing.T) {
	withRerun(t, func(e *fakeEnvironment, _, _, rerun string) {
		manifests := []byte(strings.Join(renderRelease("web:2", rerun), "\n"))
		report, err := e.bridge.Comparer.DiffGroup(e.ctx, e.Name(), manifests, "")
		must.NoError(e.t, err)
		if report.HasChanges || report.Incomplete {
			e.t.Errorf("got the diff %q", report.Summary())
		}
	})
}

func TestProvenance_OfDirectRerunIsNoDriftOrEdit(t *testing.T) {
	withRerun(t, func(e *fakeEnvironment, first, _, rerun string) {
		for _, manifest := range renderRelease("web:2", rerun) {
			must.NoError(e.t, e.writeDirectly(1, &linkv1.Operation{Operation: &linkv1.Operation_Apply{
				Apply: &linkv1.Apply{Manifests: []byte(manifest)},
			}}))
		}
		if drift := e.Drift(); drift != (stagetest.Drift{}) {
			e.t.Errorf("got %+v", drift)
		}

		must.NoError(e.t, e.RollBack(""))
		e.expectRelease("web:1", first)
	})
}

func TestRollBack_SkipsPatchThatOnlyRecordedItsCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newFakeEnvironment(t)
		e.SetGroup(stagetest.Group{Members: []int{0, 1, 2}})
		e.deployRelease("web:1", "A")
		for _, command := range []string{"first", "second"} { // The fake ignores --record, so the patch does the same.
			patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}},`, kube.ChangeCauseAnnotation, command) +
				`"spec":{"template":{"spec":{"containers":[{"name":"app","image":"web:2"}]}}}}`
			e.mustRun("KubernetesPatchManifestOperation", &clouddriverv1.RolloutRequest_Command{
				Arguments: strings.Fields("--namespace=shops patch deployment web --type strategic --patch " + patch),
			})
		}

		must.NoError(t, e.RollBack(""))
		e.expectRelease("web:1", "A")
	})
}
