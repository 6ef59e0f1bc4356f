package groups

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestRollback_DeletesOnlyWhatRolloutCreated(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.FullCluster})
	x := newTerminal(t, env)
	run := func(name string, test func(rollbackFixture)) {
		t.Run(name, func(t *testing.T) {
			x.expect(t, `{"accounts":["demo*"],"autoRollback":true,"readinessTimeout":"2m","waves":[{"size":1,"soak":"0s"}]}`,
				"group set "+name+" -f -", 0)
			x.kubectl(t, 0, "", "create namespace "+name)
			test(rollbackFixture{terminal: x, t: t, name: name})
		})
	}
	run("tenant", testRollbackKeepsCustomResource)
	run("owners", testRollbackLeavesOwnedResources)
	x.useDefaultAgentRole(t)
	run("adopted-pods", testRollbackKeepsAdoptedPods)
	run("adopted-replicaset", testRollbackKeepsAdoptedReplicaSet)
	run("implicit", testRollbackKeepsEndpointsAndTokens)
	run("first", testRollbackOfFirstDeploy)
	run("older-role", testRollbackWithoutAccessToEndpointSlices)
}

// useDefaultAgentRole replaces the agent's cluster-admin role with the role in the install manifest.
func (x terminal) useDefaultAgentRole(t *testing.T) {
	manifests, err := os.ReadFile("../../agent/deploy/manifests/fairlead-agent.yaml")
	must.NoError(t, err)
	for manifest := range strings.SplitSeq(string(manifests), "\n---\n") {
		if strings.Contains(manifest, "\nkind: ClusterRole\n") {
			x.kubectl(t, 0, manifest, "apply -f -")
		}
	}
	x.kubectl(t, 0, "", "create clusterrolebinding deploy --clusterrole fairlead-agent-deploy.fairlead "+
		"--serviceaccount kube-system:fairlead-agent")
	x.kubectl(t, 0, "", "delete clusterrolebinding fairlead-agent")
}

// identities returns the name, the UID and the deletion timestamp of resources.
func (f rollbackFixture) identities(resources string) string {
	f.t.Helper()
	return f.direct("", "get "+resources+" --ignore-not-found --no-headers -o "+
		"custom-columns=A:.metadata.name,B:.metadata.uid,C:.metadata.deletionTimestamp")
}

// expectSurvival checks that resources outlive a function, and the garbage collection that it causes.
func (f rollbackFixture) expectSurvival(resources string, fn func()) {
	f.t.Helper()
	before := f.identities(resources)
	fn()
	// The garbage collector works through a queue, so it reaches this marker after the earlier deletions.
	f.direct("", "create configmap marker")
	f.direct("", "create configmap marker-owner")
	f.setOwner("configmap/marker", "configmap/marker-owner")
	f.direct("", "delete configmap marker-owner --cascade=foreground")
	if after := f.identities(resources); after != before || before == "" {
		f.t.Errorf("the cluster has\n%s\nwant\n%s", after, before)
	}
}

func (f rollbackFixture) setOwner(dependent, owner string) {
	f.t.Helper()
	fields := strings.Split(f.direct("",
		"get "+owner+" -o jsonpath={.apiVersion},{.kind},{.metadata.name},{.metadata.uid}"), ",")
	f.direct("", fmt.Sprintf(`patch %s --type merge --patch {"metadata":{"ownerReferences":[{"apiVersion":%q,`+
		`"kind":%q,"name":%q,"uid":%q,"blockOwnerDeletion":true}]}}`, dependent, fields[0], fields[1], fields[2], fields[3]))
}

const dataClaim = `{"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"data"},
"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}`

func testRollbackKeepsCustomResource(f rollbackFixture) {
	f.direct(dataClaim+`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
"metadata":{"name":"tenants.example.com"},"spec":{"group":"example.com","scope":"Cluster",
"names":{"kind":"Tenant","plural":"tenants"},
"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}`, "apply -f -")
	f.direct("", "wait --for condition=Established crd/tenants.example.com")
	const tenant = `{"apiVersion":"example.com/v1","kind":"Tenant","metadata":{"name":"shop"}}`
	// A foreground deletion ends only after the garbage collector has discovered the kind.
	f.direct(tenant, "apply -f -")
	f.direct("", "delete tenant/shop --cascade=foreground")
	f.change(tenant, "apply -f -", 0)
	f.setOwner("namespace/"+f.name, "tenant/shop")
	f.expectSurvival("namespace/"+f.name+" pvc/data tenant/shop", func() {
		f.expect(f.t, "", "group rollback "+f.name+" --dry-run", 0, "would be kept", "!removed")
		f.rollBack(0, "1 resource kept", "the effects of deleting this kind are unknown", "!removed")
	})
}

func testRollbackLeavesOwnedResources(f rollbackFixture) {
	f.direct(dataClaim, "apply -f -")
	f.direct("", "create secret generic older")
	f.change(`{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole","metadata":{"name":"shop"}}
`+rollbackApplication("1", "", ""), "apply -f -", 0)
	f.setOwner("namespace/"+f.name, "clusterrole/shop")
	f.setOwner("pvc/data", "configmap/settings")
	f.setOwner("secret/older", strings.TrimSpace(f.direct("", "get pods -o name")))
	f.expectSurvival("namespace/"+f.name+" pvc/data secret/older", func() {
		f.rollBack(0, "!kept")
		f.awaitAbsence("pods")
		f.awaitAbsence("clusterrole/shop configmap/settings")
	})
}

func testRollbackKeepsAdoptedPods(f rollbackFixture) {
	set := rollbackWorkload("StatefulSet", "1", `"replicas":3,`, "")
	f.change(set, "apply -f -", 0)
	f.direct("", "delete statefulset/web --cascade=orphan")
	broken := strings.ReplaceAll(rollbackWorkload("Deployment", "1", `"progressDeadlineSeconds":2,`, unschedulable),
		"web", "api")
	f.expectSurvival("pods -l app=web", func() {
		f.change(set+broken, "apply -f -", 1, "rollback incomplete", "1 resource kept", "removed deployment api",
			"kept statefulSet web (pod web-0 depends on it and existed before the rollout)")
		f.awaitAbsence("pods -l app=api")
	})
}

func testRollbackKeepsAdoptedReplicaSet(f rollbackFixture) {
	deployment := rollbackWorkload("Deployment", "1", `"replicas":2,`, "")
	f.change(deployment, "apply -f -", 0)
	f.direct("", "delete deployment/web --cascade=orphan")
	f.expectSurvival("replicasets,pods", func() {
		f.change(deployment, "apply -f -", 0)
		f.expect(f.t, "", "group rollback "+f.name+" --yes -o json", 1, `"kept"`, "existed before the rollout", "!removed")
	})
}

// Kubernetes deletes these dependents although they have no owner reference.
func testRollbackKeepsEndpointsAndTokens(f rollbackFixture) {
	f.direct(`{"apiVersion":"v1","kind":"Endpoints","metadata":{"name":"db"}}`, "apply -f -")
	f.change(`{"apiVersion":"v1","kind":"Service","metadata":{"name":"db"},"spec":{"ports":[{"port":5432}]}}
{"apiVersion":"v1","kind":"ServiceAccount","metadata":{"name":"ci"}}`, "apply -f -", 0)
	f.direct(`{"apiVersion":"v1","kind":"Secret","type":"kubernetes.io/service-account-token",
"metadata":{"name":"token","annotations":{"kubernetes.io/service-account.name":"ci"}}}`, "apply -f -")
	f.expectSurvival("endpoints/db secret/token", func() { f.rollBack(0, "2 resources kept") })
}

func testRollbackOfFirstDeploy(f rollbackFixture) {
	const all = rollbackKinds + ",statefulset,daemonset,replicaset,controllerrevision,pod,endpoints,endpointslice " +
		"--field-selector metadata.name!=kube-root-ca.crt"
	manifests := strings.Replace(rollbackApplication("1", `"replicas":2,`,
		`"volumes":[{"name":"a","configMap":{"name":"settings"}},{"name":"b","secret":{"secretName":"login"}}],`),
		`"ports"`, `"selector":{"app":"web"},"ports"`, 1) +
		strings.ReplaceAll(rollbackWorkload("StatefulSet", "1", "", ""), "web", "db") +
		strings.ReplaceAll(rollbackWorkload("DaemonSet", "1", "", ""), "web", "logs")
	for _, apply := range []string{"apply -f -", "apply --server-side=true -f -"} {
		f.change(manifests, apply, 0)
		created := f.names(all)
		for _, flag := range []string{"--dry-run", "--yes"} {
			if removed := f.removedNames(flag); !slices.Equal(removed, created) {
				f.t.Errorf("%s lists\n%v\nwant\n%v", flag, removed, created)
			}
		}
		f.awaitAbsence(all)
	}
}

func testRollbackWithoutAccessToEndpointSlices(f rollbackFixture) {
	role := f.direct("", "get clusterrole fairlead-agent-deploy.fairlead -o json")
	f.direct(strings.ReplaceAll(role, "endpointslices", "nothing"), "replace -f -")
	f.change(strings.Replace(rollbackApplication("1", "", ""), `"ports"`, `"selector":{"app":"web"},"ports"`, 1),
		"apply -f -", 0)
	f.rollBack(0, "dependents are kept, because the agent may not list them")
	f.awaitAbsence("deployment,service,secret,replicaset,pod")
}

// names returns resources as sorted "kind/name" pairs.
func (f rollbackFixture) names(resources string) (names []string) {
	for line := range strings.Lines(f.direct("", "get --ignore-not-found -o name "+resources)) {
		if kind, name, _ := strings.Cut(strings.TrimSpace(line), "/"); !strings.HasPrefix(line, "Warning:") {
			names = append(names, strings.Split(kind, ".")[0]+"/"+name)
		}
	}
	return slices.Sorted(slices.Values(names))
}

// removedNames runs a rollback, and returns the resources that it reports as removed in the format of names.
func (f rollbackFixture) removedNames(flag string) (names []string) {
	var response struct {
		Rollout struct {
			Rollback struct {
				Members []struct {
					Resources []struct{ Kind, Name, State, Reason string }
				}
			}
		}
	}
	code, output := f.run(f.t, "", "group rollback "+f.name+" -o json "+flag)
	if err := json.Unmarshal([]byte(output), &response); err != nil || code != 0 {
		f.t.Fatalf("exit code %d: %s", code, output)
	}
	for _, r := range response.Rollout.Rollback.Members[0].Resources {
		if r.State != "removed" {
			f.t.Errorf("%s reports %+v", flag, r)
		}
		names = append(names, strings.ToLower(strings.Split(r.Kind, ".")[0])+"/"+r.Name)
	}
	return slices.Sorted(slices.Values(names))
}

func (f rollbackFixture) awaitAbsence(resources string) {
	f.t.Helper()
	must.NoError(f.t, testenv.Wait(must.Context(f.t, time.Minute), func(context.Context) error {
		if names := f.names(resources); len(names) > 0 {
			return fmt.Errorf("the cluster still has %v", names)
		}
		return nil
	}))
}
