package parity

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/scenario"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// effectTimeout ends the wait for one operation and its effect. It only guards against a hang.
const effectTimeout = 2 * time.Minute

// effect is an operation, and what of a cached view shows that it was done.
type effect struct {
	name      string
	operation testenv.Op
	// path and shows are of a view that tells it; "": none does, its row is all that there is.
	path  string
	shows func(view any) bool
	// given is what the cluster needs to have done before; nil: nothing.
	given func(context.Context) error
}

// fresh runs each of Clouddriver's operations on the agent's account. The cached view must show each effect, and the
// rows must match the cluster, without a poll or a refresh. BenchmarkViews_DelayAfterOperation checks how soon.
func fresh(t *testing.T, s *suite) { runOperations(t, s) }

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
	for _, e := range append(effects(st), workloadEffects(st)...) {
		ctx := must.Context(t, effectTimeout)
		if e.given != nil {
			must.NoError(t, testenv.Wait(ctx, e.given))
		}
		task, _, err := s.REST().Run(ctx, e.operation)
		must.NoError(t, err)
		if task.Status.Failed {
			t.Fatalf("%s: %v", e.name, &scenario.TaskError{Task: task})
		}
		completed := time.Now()
		if err := testenv.Wait(ctx, func(ctx context.Context) error { return s.shown(ctx, e) }); err != nil {
			t.Fatalf("%s: the task is complete, but the view does not show it: %v", e.name, err)
		}
		shown := time.Now()
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error { return s.asInTheCluster(ctx, s.pairs[0]) }))
		delay := effectDelay{view: shown.Sub(completed), rows: time.Since(shown)}
		delays = append(delays, delay)
		t.Logf("%-40s in the view %4d ms after the task", e.name, delay.view.Milliseconds())
	}
	return delays
}

// shown tells whether an effect is in its view.
func (s *suite) shown(ctx context.Context, e effect) error {
	if e.path == "" {
		return s.asInTheCluster(ctx, s.pairs[0])
	}
	view, err := s.get(ctx, e.path)
	if err != nil {
		return err
	}
	if !e.shows(view) {
		return fmt.Errorf("GET %s: %.500v", e.path, view)
	}
	return nil
}

// asInTheCluster tells whether the rows of a pair's agent's account are the cluster's objects, each as it is.
func (s *suite) asInTheCluster(ctx context.Context, p pair) error {
	all, custom, err := s.state(ctx)
	if err != nil {
		return err
	}
	return s.shows(ctx, p.agent, p.rows(all, custom), true)
}

// effects are operations one after the other.
func effects(st *scenario.Application) []effect {
	manifests := st.Manifests(2, "one")
	account, namespace := st.Account, st.Namespace
	balancer := "/kubernetes/loadBalancers/" + account + "/" + namespace + "/service%20fresh-front"
	managers := "/applications/fresh/serverGroupManagers"
	replicaSet := "/serverGroups/" + account + "/" + namespace + "/replicaSet%20fresh-set-v000"
	there := func(view any) bool { return !empty(view) }
	gone := func(view any) bool { return empty(view) }
	on := func(operation, name string, more map[string]any) testenv.Op {
		return operationOn(st, operation, name, more)
	}
	labelled := func(label string) func(any) bool {
		return func(view any) bool {
			if items := list(view); len(items) > 0 {
				view = items[0]
			}
			return text(member(view, "labels"), "fresh") == label
		}
	}
	merge := map[string]any{"mergeStrategy": "strategic", "record": false}
	return []effect{
		{"deploy a service", testenv.Deploy(account, st.App, manifests[1]), balancer, there, nil},
		{"deploy a deployment", testenv.Deploy(account, st.App, manifests[0], manifests[2]), managers, there, nil},
		{"deploy a replica set", testenv.Deploy(account, st.App, replicaSetManifest(namespace)), replicaSet, there,
			nil},
		{"scale the replica set", on("scaleManifest", "replicaSet fresh-set-v000", map[string]any{"replicas": 2}),
			replicaSet, func(view any) bool {
				desired, _ := member(member(view, "capacity"), "desired").(float64)
				return desired == 2
			}, nil},
		{"patch the service", on("patchManifest", "service fresh-front", map[string]any{
			"source": "text", "options": merge, "patchBody": metadata("labels", map[string]any{"fresh": "patched"}),
		}), balancer, labelled("patched"), nil},
		{"patch the replica set", on("patchManifest", "replicaSet fresh-set-v000", map[string]any{
			"source": "text", "options": merge, "patchBody": metadata("labels", map[string]any{"fresh": "patched"}),
		}), replicaSet, labelled("patched"), nil},
		{"deploy the service again", testenv.Deploy(account, st.App, relabelled(manifests[1], "again")), balancer,
			labelled("again"), nil},
		{"deploy to a new application", testenv.Deploy(account, "fresher", replicaSetNamed(namespace, "fresher-set")),
			"/applications/fresher/clusters/" + account, there, nil},
		{"delete it, and the application with it", on("deleteManifest", "replicaSet fresher-set-v000",
			map[string]any{"options": map[string]any{"cascading": true}}),
			"/applications/fresher", gone, nil},
		{"delete the replica set", on("deleteManifest", "replicaSet fresh-set-v000",
			map[string]any{"options": map[string]any{"cascading": true}}), replicaSet, gone, nil},
		{"delete the deployment",
			on("deleteManifest", "deployment fresh-web", map[string]any{"options": map[string]any{"cascading": true}}),
			managers, gone, nil},
		{"delete the service",
			on("deleteManifest", "service fresh-front", map[string]any{"options": map[string]any{"cascading": true}}),
			balancer, gone, nil},
	}
}

func operationOn(st *scenario.Application, operation, name string, more map[string]any) testenv.Op {
	description := map[string]any{"account": st.Account, "cloudProvider": "kubernetes", "location": st.Namespace,
		"manifestName": name}
	maps.Copy(description, more)
	return testenv.Op{operation: description}
}

// workloadEffects are the operations on workloads and traffic, and the ways in which a manifest asks to be deployed.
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
	rolled := func(revision string) func(context.Context) error {
		return func(ctx context.Context) error {
			d, err := st.Kube.AppsV1().Deployments(st.Namespace).Get(ctx, "rolled", metav1.GetOptions{})
			if err == nil && d.Annotations["deployment.kubernetes.io/revision"] != revision {
				err = fmt.Errorf("the deployment is at revision %q", d.Annotations["deployment.kubernetes.io/revision"])
			}
			return err
		}
	}
	on := func(operation, name string, more map[string]any) testenv.Op {
		return operationOn(st, operation, name, more)
	}
	behind := testenv.Deploy(st.Account, st.App, replicaSetNamed(st.Namespace, "traffic"))
	behind["deployManifest"].(map[string]any)["services"] = []any{"service balancer"}
	behind["deployManifest"].(map[string]any)["enableTraffic"] = true
	balancer := map[string]any{"apiVersion": "v1", "kind": "Service", "metadata": map[string]any{"name": "balancer",
		"namespace": st.Namespace},
		"spec": map[string]any{"selector": map[string]any{"traffic": "yes"},
			"ports": []any{map[string]any{"port": 80}}}}
	disabled := func(want bool) func(any) bool {
		return func(view any) bool { return member(view, "disabled") == want }
	}
	group := "/serverGroups/" + st.Account + "/" + st.Namespace + "/replicaSet%20traffic-v000"
	job := map[string]any{"apiVersion": "batch/v1", "kind": "Job",
		"metadata": map[string]any{"name": "once", "namespace": st.Namespace},
		"spec": map[string]any{"template": map[string]any{"spec": map[string]any{"restartPolicy": "Never",
			"containers": []any{map[string]any{"name": "c", "image": "busybox"}}}}}}
	run := testenv.Deploy(st.Account, st.App)["deployManifest"].(map[string]any)
	delete(run, "manifests")
	run["manifest"], run["application"], run["credentials"] = job, st.App, st.Account
	how := func(strategy, value string) testenv.Op {
		m := relabelled(manifests[1], strategy)
		m["metadata"].(map[string]any)["name"] = "asked"
		m["metadata"].(map[string]any)["annotations"] = map[string]any{"strategy.spinnaker.io/" + strategy: value}
		return testenv.Deploy(st.Account, st.App, m)
	}
	asked := func(strategy string) func(any) bool {
		return func(view any) bool {
			if items := list(view); len(items) > 0 {
				view = items[0]
			}
			return text(member(view, "labels"), "fresh") == strategy
		}
	}
	service := "/kubernetes/loadBalancers/" + st.Account + "/" + st.Namespace + "/service%20asked"
	return []effect{
		{"deploy a deployment to roll", web("busybox:1"), "", nil, nil},
		{"deploy its next revision", web("busybox:2"), "", nil, rolled("1")},
		{"undo a rollout", on("undoRolloutManifest", deployment, map[string]any{"numRevisionsBack": 1}),
			"", nil, rolled("2")},
		{"pause a rollout", on("pauseRolloutManifest", deployment, nil), "", nil, rolled("3")},
		{"resume a rollout", on("resumeRolloutManifest", deployment, nil), "", nil, nil},
		{"restart a rollout", on("rollingRestartManifest", deployment, nil), "", nil, nil},
		{"deploy a service for traffic", testenv.Deploy(st.Account, st.App, balancer), "", nil, nil},
		{"deploy a server group behind it", behind, group, disabled(false), nil},
		{"disable the server group", on("disableManifest", replicaSet, nil), group, disabled(true), nil},
		{"enable the server group", on("enableManifest", replicaSet, nil), group, disabled(false), nil},
		{"run a job", testenv.Op{"runJob": run}, "", nil, nil},
		{"create", how("recreate", "true"), service, asked("recreate"), nil},
		{"replace", how("replace", "true"), service, asked("replace"), nil},
		{"delete and create", how("recreate", "true"), service, asked("recreate"), nil},
		{"apply server-side", how("server-side-apply", "force-conflicts"), service, asked("server-side-apply"), nil},
		{"delete by label", on("deleteManifest", "", map[string]any{"kinds": []any{"service"},
			"options": map[string]any{"cascading": true},
			"labelSelectors": map[string]any{"selectors": []any{map[string]any{"kind": "EQUALS", "key": "fresh",
				"values": []any{"server-side-apply"}}}}}), service, empty, nil},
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

func relabelled(manifest map[string]any, label string) map[string]any {
	again := maps.Clone(manifest)
	metadata := maps.Clone(manifest["metadata"].(map[string]any))
	metadata["labels"] = map[string]any{"fresh": label}
	again["metadata"] = metadata
	return again
}
