package parity

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/accountview"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// effectTimeout limits the wait for one operation and its effect. It only guards against a hang.
const effectTimeout = 2 * time.Minute

// effect is an operation and the change that it must cause in a cached view.
type effect struct {
	name      string
	operation testenv.Op
	// path is the view that shows the effect, and isVisible checks its content. If path is empty, only the rows are
	// checked.
	path      string
	isVisible func(view any) bool
	// precondition, if not nil, must succeed before the operation runs.
	precondition func(context.Context) error
}

// testOperationEffects runs each of Clouddriver's operations on the agent account. The cached view must show each
// effect, and the rows must match the cluster, without a poll or a refresh. BenchmarkViews_DelayAfterOperation checks
// the latency.
func testOperationEffects(t *testing.T, s *suite) { runOperations(t, s) }

// effectDelay is the time from a completed task until the view shows its effect, and from then until all rows match
// the cluster.
type effectDelay struct{ view, rows time.Duration }

// runOperations runs each operation, waits for its effect, and returns the delays.
func runOperations(t testing.TB, s *suite) []effectDelay {
	kube, err := s.Kube(0)
	must.NoError(t, err)
	st := &scenario.Application{REST: s.REST(), Kube: kube, Account: s.pairs[0].agent, App: "fresh", Namespace: "fresh"}
	must.NoError(t, st.EnsureNamespace(must.Context(t, effectTimeout)))
	var delays []effectDelay
	for _, e := range append(basicEffects(st), workloadEffects(st)...) {
		ctx := must.Context(t, effectTimeout)
		if e.precondition != nil {
			must.NoError(t, testenv.Wait(ctx, e.precondition))
		}
		task, _, err := s.REST().Run(ctx, e.operation)
		must.NoError(t, err)
		if task.Status.Failed {
			t.Fatalf("%s: %v", e.name, &scenario.TaskError{Task: task})
		}
		completed := time.Now()
		if err := testenv.Wait(ctx, func(ctx context.Context) error { return s.checkVisible(ctx, e) }); err != nil {
			t.Fatalf("%s: the task is complete, but the view does not show it: %v", e.name, err)
		}
		visibleAt := time.Now()
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			return s.checkAgentInSync(ctx, s.pairs[0])
		}))
		delay := effectDelay{view: visibleAt.Sub(completed), rows: time.Since(visibleAt)}
		delays = append(delays, delay)
		t.Logf("%-40s in the view %4d ms after the task", e.name, delay.view.Milliseconds())
	}
	return delays
}

// checkVisible returns an error unless the effect is visible in its view.
func (s *suite) checkVisible(ctx context.Context, e effect) error {
	if e.path == "" {
		return s.checkAgentInSync(ctx, s.pairs[0])
	}
	view, err := s.get(ctx, e.path)
	if err != nil {
		return err
	}
	if !e.isVisible(view) {
		return fmt.Errorf("GET %s: %.500v", e.path, view)
	}
	return nil
}

// checkAgentInSync returns an error unless the rows of the pair's agent account match the cluster exactly.
func (s *suite) checkAgentInSync(ctx context.Context, p accountPair) error {
	all, custom, err := s.readClusterState(ctx)
	if err != nil {
		return err
	}
	return s.checkRows(ctx, p.agent, p.expectedRows(all, custom), true)
}

// basicEffects returns a sequence of deploy, scale, patch and delete operations.
func basicEffects(st *scenario.Application) []effect {
	manifests := st.Manifests(2, "one")
	account, namespace := st.Account, st.Namespace
	balancer := "/kubernetes/loadBalancers/" + account + "/" + namespace + "/service%20fresh-front"
	managers := "/applications/fresh/serverGroupManagers"
	replicaSet := "/serverGroups/" + account + "/" + namespace + "/replicaSet%20fresh-set-v000"
	isPresent := func(view any) bool { return !accountview.IsEmpty(view) }
	isAbsent := func(view any) bool { return accountview.IsEmpty(view) }
	manifestOp := func(operation, name string, extra map[string]any) testenv.Op {
		return operationOn(st, operation, name, extra)
	}
	hasLabel := func(label string) func(any) bool {
		return func(view any) bool {
			if items := asList(view); len(items) > 0 {
				view = items[0]
			}
			return stringField(fieldOf(view, "labels"), "fresh") == label
		}
	}
	merge := map[string]any{"mergeStrategy": "strategic", "record": false}
	return []effect{
		{"deploy a service", testenv.Deploy(account, st.App, manifests[1]), balancer, isPresent, nil},
		{"deploy a deployment", testenv.Deploy(account, st.App, manifests[0], manifests[2]), managers, isPresent, nil},
		{"deploy a replica set", testenv.Deploy(account, st.App, replicaSetManifest(namespace)), replicaSet, isPresent,
			nil},
		{"scale the replica set", manifestOp("scaleManifest", "replicaSet fresh-set-v000",
			map[string]any{"replicas": 2}),
			replicaSet, func(view any) bool {
				desired, _ := fieldOf(fieldOf(view, "capacity"), "desired").(float64)
				return desired == 2
			}, nil},
		{"patch the service", manifestOp("patchManifest", "service fresh-front", map[string]any{
			"source": "text", "options": merge, "patchBody": metadataPatch("labels",
				map[string]any{"fresh": "patched"}),
		}), balancer, hasLabel("patched"), nil},
		{"patch the replica set", manifestOp("patchManifest", "replicaSet fresh-set-v000", map[string]any{
			"source": "text", "options": merge, "patchBody": metadataPatch("labels",
				map[string]any{"fresh": "patched"}),
		}), replicaSet, hasLabel("patched"), nil},
		{"deploy the service again", testenv.Deploy(account, st.App, withLabel(manifests[1], "again")), balancer,
			hasLabel("again"), nil},
		{"deploy to a new application", testenv.Deploy(account, "fresher", replicaSetNamed(namespace, "fresher-set")),
			"/applications/fresher/clusters/" + account, isPresent, nil},
		{"delete it, and the application with it", manifestOp("deleteManifest", "replicaSet fresher-set-v000",
			map[string]any{"options": map[string]any{"cascading": true}}),
			"/applications/fresher", isAbsent, nil},
		{"delete the replica set", manifestOp("deleteManifest", "replicaSet fresh-set-v000",
			map[string]any{"options": map[string]any{"cascading": true}}), replicaSet, isAbsent, nil},
		{"delete the deployment",
			manifestOp("deleteManifest", "deployment fresh-web",
				map[string]any{"options": map[string]any{"cascading": true}}),
			managers, isAbsent, nil},
		{"delete the service",
			manifestOp("deleteManifest", "service fresh-front",
				map[string]any{"options": map[string]any{"cascading": true}}),
			balancer, isAbsent, nil},
	}
}

func operationOn(st *scenario.Application, operation, name string, extra map[string]any) testenv.Op {
	description := map[string]any{"account": st.Account, "cloudProvider": "kubernetes", "location": st.Namespace,
		"manifestName": name}
	maps.Copy(description, extra)
	return testenv.Op{operation: description}
}

// workloadEffects returns the operations on workloads and traffic, and deploys with each strategy annotation.
func workloadEffects(st *scenario.Application) []effect {
	const deployment, replicaSet = "deployment rolled", "replicaSet traffic-v000"
	manifests := st.Manifests(1, "two")
	web := func(image string) testenv.Op {
		m := replicaSetNamed(st.Namespace, "rolled")
		m["kind"] = "Deployment"
		pod := m["spec"].(map[string]any)["template"].(map[string]any)["spec"].(map[string]any)
		pod["containers"].([]any)[0].(map[string]any)["image"] = image
		return testenv.Deploy(st.Account, st.App, m)
	}
	atRevision := func(revision string) func(context.Context) error {
		return func(ctx context.Context) error {
			d, err := st.Kube.AppsV1().Deployments(st.Namespace).Get(ctx, "rolled", metav1.GetOptions{})
			if err == nil && d.Annotations["deployment.kubernetes.io/revision"] != revision {
				err = fmt.Errorf("the deployment is at revision %q", d.Annotations["deployment.kubernetes.io/revision"])
			}
			return err
		}
	}
	manifestOp := func(operation, name string, extra map[string]any) testenv.Op {
		return operationOn(st, operation, name, extra)
	}
	deployWithTraffic := testenv.Deploy(st.Account, st.App, replicaSetNamed(st.Namespace, "traffic"))
	deployWithTraffic["deployManifest"].(map[string]any)["services"] = []any{"service balancer"}
	deployWithTraffic["deployManifest"].(map[string]any)["enableTraffic"] = true
	balancer := map[string]any{"apiVersion": "v1", "kind": "Service", "metadata": map[string]any{"name": "balancer",
		"namespace": st.Namespace},
		"spec": map[string]any{"selector": map[string]any{"traffic": "yes"},
			"ports": []any{map[string]any{"port": 80}}}}
	disabled := func(want bool) func(any) bool {
		return func(view any) bool { return fieldOf(view, "disabled") == want }
	}
	group := "/serverGroups/" + st.Account + "/" + st.Namespace + "/replicaSet%20traffic-v000"
	job := map[string]any{"apiVersion": "batch/v1", "kind": "Job",
		"metadata": map[string]any{"name": "once", "namespace": st.Namespace},
		"spec": map[string]any{"template": map[string]any{"spec": map[string]any{"restartPolicy": "Never",
			"containers": []any{map[string]any{"name": "c", "image": "busybox"}}}}}}
	run := testenv.Deploy(st.Account, st.App)["deployManifest"].(map[string]any)
	delete(run, "manifests")
	run["manifest"], run["application"], run["credentials"] = job, st.App, st.Account
	deployWithStrategy := func(strategy, value string) testenv.Op {
		m := withLabel(manifests[1], strategy)
		m["metadata"].(map[string]any)["name"] = "asked"
		m["metadata"].(map[string]any)["annotations"] = map[string]any{"strategy.spinnaker.io/" + strategy: value}
		return testenv.Deploy(st.Account, st.App, m)
	}
	hasStrategyLabel := func(strategy string) func(any) bool {
		return func(view any) bool {
			if items := asList(view); len(items) > 0 {
				view = items[0]
			}
			return stringField(fieldOf(view, "labels"), "fresh") == strategy
		}
	}
	service := "/kubernetes/loadBalancers/" + st.Account + "/" + st.Namespace + "/service%20asked"
	return []effect{
		{"deploy a deployment to roll", web("busybox:1"), "", nil, nil},
		{"deploy its next revision", web("busybox:2"), "", nil, atRevision("1")},
		{"undo a rollout", manifestOp("undoRolloutManifest", deployment, map[string]any{"numRevisionsBack": 1}),
			"", nil, atRevision("2")},
		{"pause a rollout", manifestOp("pauseRolloutManifest", deployment, nil), "", nil, atRevision("3")},
		{"resume a rollout", manifestOp("resumeRolloutManifest", deployment, nil), "", nil, nil},
		{"restart a rollout", manifestOp("rollingRestartManifest", deployment, nil), "", nil, nil},
		{"deploy a service for traffic", testenv.Deploy(st.Account, st.App, balancer), "", nil, nil},
		{"deploy a server group behind it", deployWithTraffic, group, disabled(false), nil},
		{"disable the server group", manifestOp("disableManifest", replicaSet, nil), group, disabled(true), nil},
		{"enable the server group", manifestOp("enableManifest", replicaSet, nil), group, disabled(false), nil},
		{"run a job", testenv.Op{"runJob": run}, "", nil, nil},
		{"create", deployWithStrategy("recreate", "true"), service, hasStrategyLabel("recreate"), nil},
		{"replace", deployWithStrategy("replace", "true"), service, hasStrategyLabel("replace"), nil},
		{"delete and create", deployWithStrategy("recreate", "true"), service, hasStrategyLabel("recreate"), nil},
		{"apply server-side", deployWithStrategy("server-side-apply", "force-conflicts"), service,
			hasStrategyLabel("server-side-apply"), nil},
		{"delete by label", manifestOp("deleteManifest", "", map[string]any{"kinds": []any{"service"},
			"options": map[string]any{"cascading": true},
			"labelSelectors": map[string]any{"selectors": []any{map[string]any{"kind": "EQUALS", "key": "fresh",
				"values": []any{"server-side-apply"}}}}}), service, accountview.IsEmpty, nil},
	}
}

func replicaSetManifest(namespace string) map[string]any {
	return replicaSetNamed(namespace, "fresh-set")
}

func replicaSetNamed(namespace, name string) map[string]any {
	labels := map[string]any{"app": name}
	return map[string]any{
		"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": map[string]any{"name": name, "namespace": namespace},
		"spec": map[string]any{"replicas": 1, "selector": map[string]any{"matchLabels": labels},
			"template": map[string]any{
				"metadata": map[string]any{"labels": labels},
				"spec":     map[string]any{"containers": []any{map[string]any{"name": "c", "image": "busybox"}}},
			}},
	}
}

func withLabel(manifest map[string]any, label string) map[string]any {
	labeled := maps.Clone(manifest)
	metadata := maps.Clone(manifest["metadata"].(map[string]any))
	metadata["labels"] = map[string]any{"fresh": label}
	labeled["metadata"] = metadata
	return labeled
}
