package robustness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// drainDuration is how long the agent's pod waits for a new node.
	drainDuration = 2 * time.Minute
	// bridgeRestartDuration spans several of Orca's retries of a read.
	bridgeRestartDuration = 5 * time.Second
	drainApp              = "drain"
)

// drainFixture has a real Clouddriver and Orca, because their retries decide the result of a stage. All timeouts have
// their defaults.
type drainFixture struct {
	t       *testing.T
	ctx     context.Context
	orca    *orca.Client
	kube    kubernetes.Interface
	account string
}

// newDrainFixture starts two clusters, and deploys "web" to the first one.
func newDrainFixture(t *testing.T) (*drainFixture, *testenv.Env) {
	env := testenv.UpForTest(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Clusters: 2, Orca: true,
		WithoutKubectl: true})
	kube, err := env.Kube(0)
	must.NoError(t, err)
	f := &drainFixture{t: t, ctx: must.Context(t, 10*time.Minute), orca: orca.NewClient(env), kube: kube,
		account: env.Clusters[0].Account}
	_, err = f.orca.RunToSuccess(f.ctx, drainApp, f.deploy("web"))
	must.NoError(t, err)
	return f, env
}

func TestStages_OutlastANodeDrain(t *testing.T) {
	invariant.AtMostOnce(t)
	f, env := newDrainFixture(t)
	runningJob := f.start(f.runJob("running", true))
	f.await(runningJob, func(e *orca.Execution) bool { return e.Stage(0).Context.JobStatus.Location != "" })

	must.NoError(t, env.Stop(f.ctx, "agent", 0, false))
	nodeIsReady := time.After(drainDuration)
	executions := map[string]string{
		"running Run Job": runningJob,
		"new Run Job":     f.start(f.runJob("new", false)),
		"Deploy":          f.start(f.deploy("next")),
		"Find Artifacts":  f.start(f.findArtifacts()),
	}
	canceled := f.start(f.deploy("canceled"))
	f.await(canceled, func(e *orca.Execution) bool { return e.Stage(0).Context.LastTask.ID != "" })
	must.NoError(t, f.orca.Cancel(f.ctx, canceled))
	_, err := f.kube.BatchV1().Jobs(metav1.NamespaceDefault).Patch(f.ctx, "running", types.MergePatchType,
		[]byte(`{"spec":{"suspend":false}}`), metav1.PatchOptions{})
	must.NoError(t, err)

	// The bridge restarts while commands wait for the agent, as in an upgrade of both.
	must.NoError(t, env.Stop(f.ctx, "bridge", 0, false))
	executions["dynamic target"] = f.start(f.scaleNewest())
	f.await(executions["dynamic target"], func(e *orca.Execution) bool { return e.Stage(0).Status == "RUNNING" })
	<-time.After(bridgeRestartDuration)
	must.NoError(t, env.Start(f.ctx, "bridge", 0))

	<-nodeIsReady
	for name, id := range executions {
		if e := f.await(id, func(*orca.Execution) bool { return true }); e.Finished() {
			t.Errorf("%s ended without an agent: %s", name, e)
		}
	}
	must.NoError(t, env.Start(f.ctx, "agent", 0))
	for name, id := range executions {
		if e := f.await(id, (*orca.Execution).Finished); e.Status != orca.Succeeded {
			t.Errorf("%s: %s", name, e)
		}
	}
	if pods := f.await(runningJob, (*orca.Execution).Finished).Stage(0).Context.JobStatus.Pods; len(pods) != 1 {
		t.Errorf("the running Job's stage has the pods %v, want one", pods)
	}
	f.checkCanceledDeploy(env.REST(), canceled)
}

// Orca has 20 workers, and each of these stages sleeps in one while it retries its read.
func TestStages_LeaveWorkersToOtherAccounts(t *testing.T) {
	const stageCount, maxWaiting = 30, 8
	f, env := newDrainFixture(t)
	must.NoError(t, env.Stop(f.ctx, "agent", 0, false))
	var executions []string
	for range stageCount / 2 {
		executions = append(executions, f.start(f.scaleNewest()), f.start(f.findArtifacts()))
	}

	var waiting []string
	for len(waiting) != maxWaiting {
		waiting = slices.DeleteFunc(slices.Clone(executions), func(id string) bool {
			return f.await(id, func(*orca.Execution) bool { return true }).Finished()
		})
		if len(waiting) < maxWaiting {
			t.Fatalf("%d stages wait for the agent, want %d", len(waiting), maxWaiting)
		}
	}
	other := *f
	other.account = env.Clusters[1].Account
	_, err := f.orca.RunToSuccess(f.ctx, drainApp, other.deploy("web"))
	must.NoError(t, err)

	must.NoError(t, env.Start(f.ctx, "agent", 0))
	for _, id := range executions {
		e := f.await(id, (*orca.Execution).Finished)
		hasWaited := slices.Contains(waiting, id)
		if hasWaited && e.Status != orca.Succeeded {
			t.Errorf("a waiting stage: %s", e)
		}
		if !hasWaited && !strings.Contains(e.String(), "other stages already occupy Orca's workers") {
			t.Errorf("a stage beyond the limit: %s", e)
		}
	}
}

// checkCanceledDeploy checks that the task of a canceled pipeline has ended without a change.
func (f *drainFixture) checkCanceledDeploy(clouddriver *testenv.REST, id string) {
	task, err := clouddriver.WaitTask(f.ctx, f.await(id, (*orca.Execution).Finished).Stage(0).Context.LastTask.ID)
	must.NoError(f.t, err)
	if !task.Status.Failed || !strings.Contains(fmt.Sprint(task.History), "its stage has ended") {
		f.t.Errorf("the canceled pipeline's task ended with %+v", task.History)
	}
	_, err = f.kube.AppsV1().Deployments(metav1.NamespaceDefault).Get(f.ctx, "canceled", metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		f.t.Errorf("reading the canceled pipeline's Deployment: got %v, want NotFound", err)
	}
}

func (f *drainFixture) start(stage map[string]any) string {
	id, err := f.orca.Start(f.ctx, drainApp, "drain", stage)
	must.NoError(f.t, err)
	return id
}

func (f *drainFixture) await(id string, done func(*orca.Execution) bool) *orca.Execution {
	execution, err := f.orca.Wait(f.ctx, id, done)
	must.NoError(f.t, err)
	return execution
}

func (f *drainFixture) stage(stageType string, fields map[string]any) map[string]any {
	return mergeMaps(map[string]any{"type": stageType, "cloudProvider": "kubernetes", "account": f.account,
		"app": drainApp, "location": metav1.NamespaceDefault}, fields)
}

func (f *drainFixture) findArtifacts() map[string]any {
	return f.stage("findArtifactsFromResource", map[string]any{"manifestName": "deployment web"})
}

func (f *drainFixture) scaleNewest() map[string]any {
	return f.stage("scaleManifest", map[string]any{"mode": "dynamic", "kind": "deployment", "cluster": "deployment web",
		"criteria": "newest", "replicas": 2})
}

func (f *drainFixture) deploy(name string) map[string]any {
	labels := map[string]any{"app": name}
	return orca.DeployStage(f.account, drainApp, drainWorkload("apps/v1", "Deployment", name, map[string]any{
		"selector": map[string]any{"matchLabels": labels},
		"template": map[string]any{"metadata": map[string]any{"labels": labels}, "spec": drainPodSpec("Always")},
	}))
}

// runJob returns a Run Job stage. A simulated Job ends immediately unless it is suspended.
func (f *drainFixture) runJob(name string, isSuspended bool) map[string]any {
	job := drainWorkload("batch/v1", "Job", name,
		map[string]any{"suspend": isSuspended, "template": map[string]any{"spec": drainPodSpec("Never")}})
	return f.stage("runJobManifest", map[string]any{"alias": "runJob", "application": drainApp,
		"credentials": f.account, "source": "text", "manifest": job})
}

func drainWorkload(apiVersion, kind, name string, spec map[string]any) map[string]any {
	return map[string]any{"apiVersion": apiVersion, "kind": kind, "spec": spec,
		"metadata": map[string]any{"name": name, "namespace": metav1.NamespaceDefault}}
}

func drainPodSpec(restartPolicy string) map[string]any {
	return map[string]any{"restartPolicy": restartPolicy,
		"containers": []any{map[string]any{"name": "main", "image": "web:1"}}}
}
