package permissions

import (
	"maps"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// changeStages returns stages of each type that changes a Deployment. The last stage deletes the Deployment.
func (f *fixture) changeStages(account, name string) []object {
	target := "deployment " + name
	return []object{
		// The undo needs a release to return to.
		f.deployStage(account, f.workload("Deployment", name, "web:1")),
		f.deployStage(account, f.workload("Deployment", name, "web:2")),
		f.stage("scaleManifest", account, object{"manifestName": target, "replicas": 2}),
		f.stage("patchManifest", account, object{"manifestName": target,
			"options": object{"mergeStrategy": "merge"}, "patchBody": []object{{"spec": object{"replicas": 3}}}}),
		f.stage("rollingRestartManifest", account, object{"manifestName": target}),
		f.stage("undoRolloutManifest", account, object{"manifestName": target, "numRevisionsBack": 1}),
		f.stage("deleteManifest", account, object{"manifestName": target, "options": object{"cascading": true}}),
	}
}

func TestGate_EnforcesSamePermissionsOnEveryKindOfAccount(t *testing.T) {
	f := newFixture(t, shared.Get(t))
	f.createSecret(0, "dev")
	f.setMembers(f.Clusters[0].Account, f.Clusters[1].Account)
	f.awaitAccess(f.name, testenv.AdminUser, testenv.WriterUser, testenv.ReaderUser)
	must.NoError(t, f.deploy(t.Context(), f.RESTAs(testenv.WriterUser), "web"))
	before := f.deployments(0)

	var pipelines sync.WaitGroup
	for _, account := range []string{f.Clusters[0].StockAccount, f.Clusters[0].Account, f.name} {
		for user, can := range map[string]struct{ read, write bool }{
			testenv.AdminUser: {true, true}, testenv.WriterUser: {true, true}, testenv.ReaderUser: {read: true},
			testenv.OutsiderUser: {},
		} {
			err := f.readSecret(t.Context(), f.Gate.REST(user), account, "dev")
			if can.read && err != nil || !can.read && !isForbidden(err) {
				t.Errorf("%s reads %s: got %v", user, account, err)
			}
			pipelines.Go(func() {
				if can.write {
					if err := f.runPipeline(t.Context(), user, f.changeStages(account, user+account)...); err != nil {
						t.Errorf("%s changes %s: %v", user, account, err)
					}
					return
				}
				for _, stage := range f.changeStages(account, "web") {
					err := f.runPipeline(t.Context(), user, stage)
					if err == nil || !strings.Contains(err.Error(), "Access denied to account") {
						t.Errorf("%s runs %s on %s: got %v, want a denial", user, stage["type"], account, err)
					}
				}
			})
		}
	}
	pipelines.Wait()
	if after := f.deployments(0); !maps.Equal(before, after) {
		t.Errorf("the Deployments changed from %v to %v", before, after)
	}
}

// Orca plans a blue/green deploy with reads that Clouddriver itself does not authorize. They must carry the user too.
func TestPipeline_DeploysBlueGreenToRestrictedGroup(t *testing.T) {
	f := newFixture(t, shared.Get(t))
	f.createSecret(0, "dev")
	f.setMembers(f.Clusters[0].Account, f.Clusters[1].Account)
	f.awaitAccess(f.name, testenv.WriterUser)
	stages := []object{f.deployStage(f.name, object{
		"apiVersion": "v1", "kind": "Service", "metadata": object{"name": "front", "namespace": f.name},
		"spec": object{"selector": object{"traffic": "front"}, "ports": []object{{"port": 80}}},
	})}
	for _, image := range []string{"web:1", "web:2"} {
		stage := f.deployStage(f.name, f.workload("ReplicaSet", "web", image))
		stage["trafficManagement"] = object{"enabled": true, "options": object{
			"enableTraffic": true, "namespace": f.name, "services": []string{"service front"}, "strategy": "bluegreen",
		}}
		stages = append(stages, stage)
	}
	must.NoError(t, f.runPipeline(t.Context(), testenv.WriterUser, stages...))
	for i := range f.Clusters {
		pods, err := f.kube(i).CoreV1().Pods(f.name).List(t.Context(), metav1.ListOptions{LabelSelector: "traffic"})
		must.NoError(t, err)
		if len(pods.Items) != 1 || pods.Items[0].Spec.Containers[0].Image != "web:2" {
			t.Errorf("cluster %d: %d pods get traffic, want only the new one", i, len(pods.Items))
		}
	}
}
