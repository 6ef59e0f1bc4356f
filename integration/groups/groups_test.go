// Package groups tests, with a real Clouddriver, that one stage deploys to all clusters of a group or to none.
package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const groupName = "all-shops"

// fixture is an environment with one group of three clusters, each with an agent.
type fixture struct {
	*scenario.Application

	env *testenv.Env
	// accounts has the account name of each cluster.
	accounts []string
	clusters []kubernetes.Interface
}

func TestGroup_DeploysToAllClustersOrNone(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			s := newFixture(t, version)
			t.Run("a deploy reaches all clusters with the same versions", s.testDeploy)
			t.Run("the group is stable only when every cluster is", s.testStability)
			t.Run("a rejection by one cluster changes no cluster", s.testDryRunRejected)
			t.Run("a failure in the second wave stops the third", s.testWaveFails)
			t.Run("a rollout resumes after its bridge is killed", s.testBridgeKilled)
			t.Run("sync updates members that are out of sync", s.testSync)
			t.Run("a deployed file has no diff and no drift", s.testDiffAfterPipeline)
			t.Run("scale and delete", s.testScaleAndDelete)
			t.Run("namespace and kind restrictions of members apply", s.testRestrictions)
			t.Run("each cluster gets its own values", s.testValues)
		})
	}
}

func newFixture(t *testing.T, version string) *fixture {
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: version,
		Cluster:     testenv.EmbeddedCluster,
		Clusters:    3,
		ConfigureBridge: func(config map[string]any) {
			config["accounts"] = map[string]any{"groups": []any{map[string]any{
				"name": groupName, "accounts": []any{"demo*"}, "readinessTimeout": "30s",
				"waves": []any{map[string]any{"size": 1, "soak": "0s"}, 2},
			}, map[string]any{"name": restrictedGroup, "accounts": []any{restrictedPrefix + "*"}}}}
			// Operations wait for agents to reconnect after a restart. This timeout only guards against a hang.
			config["operations"] = map[string]any{"agentWaitTimeout": "1m"}
		},
		ConfigureAgent: addRestrictedAccount,
	})
	s := &fixture{env: env, Application: &scenario.Application{REST: env.REST(), Account: groupName, App: "storefront",
		Namespace: "shop"}}
	for n := range env.Clusters {
		kube, err := env.Kube(n)
		must.NoError(t, err)
		s.clusters, s.accounts = append(s.clusters, kube), append(s.accounts, env.Clusters[n].Account)
		target := *s.Application
		target.Kube = kube
		must.NoError(t, target.EnsureNamespace(t.Context()))
	}
	ctx := must.Context(t, time.Minute)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := s.REST.Accounts(ctx)
		if err == nil && !strings.Contains(strings.Join(names, " "), groupName) {
			err = fmt.Errorf("Clouddriver has the accounts %v", names)
		}
		return err
	}))
	return s
}

func (s *fixture) testDeploy(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	for n, setting := range []string{"one", "two"} {
		if n == 1 {
			// A version number that one cluster already uses is skipped in all clusters.
			last := *s.Application
			last.Account = s.accounts[2]
			_, err := last.Deploy(ctx, last.Manifests(2, "its own")...)
			must.NoError(t, err)
		}
		took, err := s.Deploy(ctx, s.Manifests(2, setting)...)
		must.NoError(t, err)
		t.Logf("deployed to %d clusters in %s", len(s.clusters), took)
		version := []string{"-settings-v000", "-settings-v002"}[n]
		for i, kube := range s.clusters {
			d, err := kube.AppsV1().Deployments(s.Namespace).Get(ctx, s.App+"-web", metav1.GetOptions{})
			must.NoError(t, err)
			if name := d.Spec.Template.Spec.Volumes[0].ConfigMap.Name; name != s.App+version {
				t.Errorf("cluster %d mounts %s, want %s", i, name, s.App+version)
			}
			_, err = kube.CoreV1().ConfigMaps(s.Namespace).Get(ctx, s.App+version, metav1.GetOptions{})
			must.NoError(t, err)
		}
	}
	for _, account := range s.accounts {
		target := *s.Application
		target.Account = account
		_, _, err := target.AwaitViews(ctx, func(v scenario.Views) error {
			if v.Up != 2 {
				return fmt.Errorf("the views of %s show %+v", account, v)
			}
			return nil
		})
		must.NoError(t, err)
	}
}

// manifest is the response that Orca polls while it waits for a stage to become stable.
type manifest struct {
	Manifest struct {
		Metadata struct{ Annotations map[string]string }
	}
	Status struct{ Stable, Failed struct{ State bool } }
}

func (s *fixture) getManifest(ctx context.Context) (m manifest, err error) {
	return m, s.REST.Get(ctx, "/manifests/"+groupName+"/"+s.Namespace+"/deployment%20"+s.App+"-web", &m)
}

func (s *fixture) testStability(t *testing.T) {
	ctx := must.Context(t, time.Minute)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		m, err := s.getManifest(ctx)
		if err == nil && !m.Status.Stable.State {
			err = fmt.Errorf("%+v", m)
		}
		return err
	}))
	// Make the pods in the last cluster unschedulable. Use a patch, because an update could conflict with the
	// controller, which writes the status while old pods terminate.
	_, err := s.clusters[2].AppsV1().Deployments(s.Namespace).Patch(ctx, s.App+"-web", types.MergePatchType,
		[]byte(`{"spec":{"template":{"spec":{"nodeSelector":{"no":"such"}}}}}`), metav1.PatchOptions{})
	must.NoError(t, err)
	// The bridge reads a verified member again only after its cache has the change.
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		m, err := s.getManifest(ctx)
		name := m.Manifest.Metadata.Annotations["fairlead.io/account"]
		if err == nil && (m.Status.Stable.State || name != s.accounts[2]) {
			err = fmt.Errorf("stable: %t, by %q", m.Status.Stable.State, name)
		}
		return err
	}))
	// Later rollouts of this Deployment wait for every cluster to be healthy.
	_, err = s.clusters[2].AppsV1().Deployments(s.Namespace).Patch(ctx, s.App+"-web", types.MergePatchType,
		[]byte(`{"spec":{"template":{"spec":{"nodeSelector":null}}}}`), metav1.PatchOptions{})
	must.NoError(t, err)
}

func (s *fixture) testDryRunRejected(t *testing.T) {
	ctx := must.Context(t, time.Minute)
	second := *s.Application
	second.Namespace = "second"
	for _, kube := range s.clusters[:2] {
		second.Kube = kube
		must.NoError(t, second.EnsureNamespace(ctx))
	}
	_, err := second.Deploy(ctx, second.Manifests(1, "one")...)
	if err == nil || !strings.Contains(err.Error(), "1 of 3 clusters rejected the change; nothing was changed") ||
		!strings.Contains(err.Error(), s.accounts[2]+": ") {
		t.Errorf("unexpected task result: %v", err)
	}
	for n, kube := range s.clusters[:2] {
		if _, err := kube.CoreV1().ConfigMaps("second").Get(ctx, s.App+"-settings-v000",
			metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			t.Errorf("cluster %d has what was refused: %v", n, err)
		}
	}
}

// webDeployment returns an application's Deployment. If label is set, the pods require a node with that label.
func (s *fixture) webDeployment(app, label string) map[string]any {
	target := *s.Application
	target.App = app
	d := target.Manifests(1, "")[2]
	pod := d["spec"].(map[string]any)["template"].(map[string]any)["spec"].(map[string]any)
	delete(pod, "volumes")
	delete(pod["containers"].([]any)[0].(map[string]any), "volumeMounts")
	if label != "" {
		pod["nodeSelector"] = map[string]any{label: "yes"}
	}
	return d
}

// generations returns the generation of an application's Deployment in each cluster, or 0 where it does not exist.
func (s *fixture) generations(ctx context.Context, t *testing.T, app string) (generations []int64) {
	t.Helper()
	for _, kube := range s.clusters {
		d, err := kube.AppsV1().Deployments(s.Namespace).Get(ctx, app+"-web", metav1.GetOptions{})
		if !apierrors.IsNotFound(err) {
			must.NoError(t, err)
		}
		generations = append(generations, d.Generation)
	}
	return generations
}

// labelNodes adds a label to all nodes of the clusters, so that the pods that require it can run there.
func (s *fixture) labelNodes(ctx context.Context, t *testing.T, label string, clusters ...int) {
	t.Helper()
	for _, n := range clusters {
		nodes, err := s.clusters[n].CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		must.NoError(t, err)
		for _, node := range nodes.Items {
			_, err := s.clusters[n].CoreV1().Nodes().Patch(ctx, node.Name, types.MergePatchType,
				fmt.Appendf(nil, `{"metadata":{"labels":{%q:"yes"}}}`, label), metav1.PatchOptions{})
			must.NoError(t, err)
		}
	}
}

func (s *fixture) testWaveFails(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	s.labelNodes(ctx, t, "fast", 0, 2)
	target := *s.Application
	target.App = "picky"
	_, err := target.Deploy(ctx, s.webDeployment(target.App, "fast"))
	if err == nil || !strings.Contains(err.Error(),
		"rollout stopped in wave 2 of 3 (2 of 3 clusters changed, 1 not started)") ||
		!strings.Contains(err.Error(), s.accounts[1]+": ") ||
		!strings.Contains(err.Error(), "cannot be scheduled: node(s) didn't match Pod's node affinity/selector") {
		t.Errorf("unexpected task result: %v", err)
	}
	if got := s.generations(ctx, t, target.App); !slices.Equal(got, []int64{1, 1, 0}) {
		t.Errorf("the clusters have generations %v", got)
	}
}

func (s *fixture) testBridgeKilled(t *testing.T) {
	invariant.AtMostOnce(t)
	ctx := must.Context(t, 3*time.Minute)
	target := *s.Application
	target.App = "steady"
	// The first wave cannot become ready until its nodes get the label, which happens only after the bridge is killed.
	const label = "unblocked"
	blocked := s.webDeployment(target.App, label)
	done := make(chan error, 1)
	go func() {
		_, err := target.Deploy(ctx, blocked)
		done <- err
	}()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if got := s.generations(ctx, t, target.App); !slices.Equal(got, []int64{1, 0, 0}) {
			return fmt.Errorf("the clusters have generations %v", got)
		}
		return nil
	}))
	must.NoError(t, s.env.Stop(ctx, "bridge", 0, true))
	s.labelNodes(ctx, t, label, 0, 1, 2)
	must.NoError(t, s.env.Start(ctx, "bridge", 0))
	if err := must.Receive(t, 2*time.Minute, "the task ends", done); err != nil {
		t.Errorf("unexpected task result: %v", err)
	}
	if got := s.generations(ctx, t, target.App); !slices.Equal(got, []int64{1, 1, 1}) {
		t.Errorf("the clusters have generations %v", got)
	}
	s.expectChangedOnce(ctx, t, target.App)
}

func (s *fixture) testSync(t *testing.T) {
	ctx := must.Context(t, time.Minute)
	admin, err := s.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	// Simulate a new cluster that lacks the Deployment, and a cluster whose Deployment has another version.
	must.NoError(t, s.clusters[2].AppsV1().Deployments(s.Namespace).Delete(ctx, "steady-web", metav1.DeleteOptions{}))
	last := *s.Application
	last.App, last.Account = "steady", s.accounts[1]
	_, err = last.Deploy(ctx, s.webDeployment(last.App, "fast"))
	must.NoError(t, err)
	for _, dryRun := range []bool{true, false} {
		response, err := admin.SyncGroup(ctx, connect.NewRequest(&adminv1.SyncGroupRequest{Group: groupName,
			DryRun: dryRun, Overwrite: true}))
		must.NoError(t, err)
		outOfSync := map[string]string{}
		for _, a := range response.Msg.GetAccounts() {
			for _, l := range a.GetLacked() {
				outOfSync[a.GetName()] += fmt.Sprintf("%s missing=%t %s", l.GetObject(), l.GetMissing(),
					l.GetProblemCode())
			}
		}
		want := map[string]string{s.accounts[1]: "deployment/shop/steady-web missing=false ",
			s.accounts[2]: "deployment/shop/steady-web missing=true "}
		for _, account := range s.accounts { // testWaveFails has left a stopped rollout.
			want[account] += "deployment/shop/picky-web missing=false Outdated"
		}
		if !maps.Equal(outOfSync, want) {
			t.Errorf("dry run %t: %v", dryRun, response.Msg)
		}
		got := s.generations(ctx, t, "steady")
		if dryRun && got[2] != 0 || !dryRun && !slices.Equal(got, []int64{1, 3, 1}) {
			t.Errorf("dry run %t: the clusters have generations %v", dryRun, got)
		}
	}
}

// expectChangedOnce checks that the accounts of later waves were changed once. The first account's response may be lost
// with the bridge. Its request is then repeated, and its generation shows that the repeat changed nothing.
func (s *fixture) expectChangedOnce(ctx context.Context, t *testing.T, app string) {
	t.Helper()
	admin, err := s.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	changed := map[string]int{}
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		response, err := admin.ListOperations(ctx, connect.NewRequest(&adminv1.ListOperationsRequest{Application: app,
			Mutations: true}))
		if err != nil {
			return err
		}
		clear(changed)
		for _, o := range response.Msg.GetOperations() {
			changed[o.GetAccount()]++
		}
		if changed[s.accounts[1]] == 0 || changed[s.accounts[2]] == 0 {
			return fmt.Errorf("the history has %v", changed)
		}
		return nil
	}))
	for _, account := range s.accounts[1:] {
		if changed[account] != 1 {
			t.Errorf("%s was changed %d times", account, changed[account])
		}
	}
}

func (s *fixture) testScaleAndDelete(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	target := map[string]any{"account": groupName, "location": s.Namespace, "manifestName": "deployment " + s.App +
		"-web"}
	runOp := func(name string, params map[string]any) {
		t.Helper()
		for key, value := range target {
			params[key] = value
		}
		task, _, err := s.REST.Run(ctx, testenv.Op{name: params})
		must.NoError(t, err)
		if task.Status.Failed {
			t.Fatal(&scenario.TaskError{Task: task})
		}
	}
	runOp("scaleManifest", map[string]any{"replicas": 3})
	for n, kube := range s.clusters {
		d, err := kube.AppsV1().Deployments(s.Namespace).Get(ctx, s.App+"-web", metav1.GetOptions{})
		must.NoError(t, err)
		if *d.Spec.Replicas != 3 {
			t.Errorf("cluster %d has %d replicas", n, *d.Spec.Replicas)
		}
	}
	runOp("deleteManifest", map[string]any{"options": map[string]any{"cascading": true}})
	for n, kube := range s.clusters {
		if _, err := kube.AppsV1().Deployments(s.Namespace).Get(ctx, s.App+"-web",
			metav1.GetOptions{}); !apierrors.IsNotFound(err) {
			t.Errorf("cluster %d still has it: %v", n, err)
		}
	}
}
