package groups

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// rollbackFixture is a namespace in a real cluster, and a group with the same name whose only member is that cluster.
type rollbackFixture struct {
	terminal

	t    *testing.T
	name string
}

func TestRollback_OnRealAPIServer(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.FullCluster})
	x := newTerminal(t, env)
	for name, test := range map[string]func(rollbackFixture){
		"automatic": testAutomaticRollback, "commands": testRollbackOfCommands, "server-side": testServerSideRollback,
		"stateful": testStatefulSetRollback, "newer": testRollbackKeepsNewerChanges,
		"versions": testRollbackOfOtherVersion, "restart": testRollbackAfterRestart, "operator": testRollbackOfOperator,
		"autoscaler": testRollbackOfAutoscaler, "new-version": testRollbackAfterNewCRDVersion,
		"ports": testDriftOfPorts, "broken-webhook": testRollbackOfBrokenWebhook,
	} {
		t.Run(name, func(t *testing.T) {
			x.expect(t, `{"accounts":["demo*"],"autoRollback":true,"readinessTimeout":"2m","waves":[{"size":1,"soak":"0s"}]}`,
				"group set "+name+" -f -", 0)
			x.kubectl(t, 0, "", "create namespace "+name)
			test(rollbackFixture{terminal: x, t: t, name: name})
		})
	}
}

// change runs a kubectl command on the group.
func (f rollbackFixture) change(stdin, arguments string, code int, texts ...string) {
	f.t.Helper()
	f.expect(f.t, stdin, "kubectl "+f.name+" -- -n "+f.name+" "+arguments, code, texts...)
}

// direct runs a kubectl command on the cluster.
func (f rollbackFixture) direct(stdin, arguments string) string {
	f.t.Helper()
	return f.kubectl(f.t, 0, stdin, "-n "+f.name+" "+arguments)
}

func (f rollbackFixture) rollBack(code int, texts ...string) {
	f.t.Helper()
	f.expect(f.t, "", "group rollback "+f.name+" --yes", code, texts...)
}

// state returns the objects of some kinds, without the fields that Kubernetes maintains.
func (f rollbackFixture) state(kinds string) string {
	f.t.Helper()
	var list struct{ Items []map[string]any }
	must.NoError(f.t, json.Unmarshal([]byte(f.direct("",
		"get "+kinds+" -o json --field-selector metadata.name!=kube-root-ca.crt")), &list))
	for _, item := range list.Items {
		metadata, _ := item["metadata"].(map[string]any)
		annotations := map[string]any{}
		if stored, found := metadata["annotations"].(map[string]any); found {
			annotations = stored
		}
		maps.DeleteFunc(annotations, func(name string, _ any) bool {
			return name == "deployment.kubernetes.io/revision"
		})
		item["metadata"] = []any{metadata["name"], metadata["labels"], annotations}
		delete(item, "status")
	}
	content, err := json.Marshal(list.Items)
	must.NoError(f.t, err)
	return string(content)
}

func (f rollbackFixture) expectState(kinds, want string) {
	f.t.Helper()
	if got := f.state(kinds); got != want {
		f.t.Errorf("the cluster has\n%s\nwant\n%s", got, want)
	}
}

const rollbackKinds = "deployment,service,configmap,secret"

// rollbackWorkload returns a workload named "web". spec and podSpec are JSON members that end with a comma, or "".
func rollbackWorkload(kind, version, spec, podSpec string) string {
	return fmt.Sprintf(`{"apiVersion":"apps/v1","kind":%q,"metadata":{"name":"web","labels":{"v%s":"yes"}},
"spec":{%s"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},"spec":{%s
"terminationGracePeriodSeconds":0,"containers":[{"name":"app","image":"web:%[2]s"}]}}}}`, kind, version, spec, podSpec)
}

// rollbackApplication returns manifests that differ in every object between two versions.
func rollbackApplication(version, spec, podSpec string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings"},"data":{"v%s":"yes"}}
{"apiVersion":"v1","kind":"Secret","metadata":{"name":"login"},"stringData":{"password":"hunter%[1]s"}}
{"apiVersion":"v1","kind":"Service","metadata":{"name":"web"},"spec":{"ports":[{"port":8%[1]s}]}}
`, version) + rollbackWorkload("Deployment", version, spec, podSpec)
}

const unschedulable = `"nodeSelector":{"no":"such"},`

func testAutomaticRollback(f rollbackFixture) {
	f.change(rollbackApplication("1", `"replicas":2,`, ""), "apply -f -", 0)
	before := f.state(rollbackKinds)
	f.change(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"flags"},"data":{"a":"b"}}
{"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"data"},
"spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}
`+rollbackApplication("2", `"replicas":3,"progressDeadlineSeconds":2,`, unschedulable), "apply -f -", 1,
		"rolled back 1 of 1 changed clusters, 1 resource kept:",
		"restored configMap settings, secret login, service web, deployment web",
		"removed configMap flags", "kept persistentVolumeClaim data", "!hunter")
	f.expectState(rollbackKinds, before)
	f.direct("", "get persistentvolumeclaim data")
	f.expect(f.t, "", "group status "+f.name, 1, "stopped, rolled back", "(automatic)")
	f.expect(f.t, "", "group list", 0, "last rollout: rolled back 1 of 1")
	f.expect(f.t, "", "group sync "+f.name+" --dry-run", 0, "1 of 1 cluster already in sync (4 resources)", "!outdated")
	if _, output := f.run(f.t, "", "status"); strings.Contains(output, `group "`+f.name+`": rollout`) {
		f.t.Errorf("fairlead status lists a complete rollback as a problem:\n%s", output)
	}
	f.rollBack(0, "rolled back 1 of 1")
	f.expectState(rollbackKinds, before)
}

func testRollbackOfCommands(f rollbackFixture) {
	f.expect(f.t, "", "group rollback "+f.name+" --yes", 5, "no rollout that changed something")
	f.change(rollbackApplication("0", "", ""), "apply -f -", 0)
	f.change(rollbackApplication("1", "", ""), "apply -f -", 0)
	f.expect(f.t, "", "group rollback "+f.name, 2, "--yes")
	before := f.state(rollbackKinds)
	for _, command := range []string{
		"rollout undo deployment/web", "scale deployment/web --replicas=3 --record=true", "rollout restart deployment/web",
		`patch service web --type merge --patch {"spec":{"type":"NodePort"}}`, "delete service/web", "delete deployment -l v1",
		"replace -f -",
	} {
		stdin := ""
		if strings.HasSuffix(command, "-f -") {
			stdin = rollbackWorkload("Deployment", "2", "", "")
		}
		f.change(stdin, command, 0)
		after := f.state(rollbackKinds)
		f.expect(f.t, "", "group rollback "+f.name+" --dry-run", 0, "restored", "nothing was changed")
		f.expectState(rollbackKinds, after)
		f.rollBack(0, "restored")
		f.expectState(rollbackKinds, before)
	}
}

func testServerSideRollback(f rollbackFixture) {
	const apply = "apply --server-side=true -f -"
	f.change(rollbackApplication("1", `"minReadySeconds":1,`, ""), apply, 0)
	before := f.state(rollbackKinds)
	f.change(rollbackApplication("2", `"replicas":2,`, `"hostname":"two",`), apply, 0)
	f.rollBack(0, "rolled back 1 of 1")
	f.expectState(rollbackKinds, before)
	// The next deploy must not conflict with the rollback, and must remove the restored fields that it omits.
	f.change(rollbackApplication("3", `"replicas":3,`, ""), apply, 0)
	if state := f.state(rollbackKinds); strings.Contains(state, `"v1":`) || strings.Contains(state, "minReadySeconds") {
		f.t.Errorf("fields of the restored version remain: %s", state)
	}
}

func testStatefulSetRollback(f rollbackFixture) {
	f.change(rollbackWorkload("StatefulSet", "1", `"replicas":2,`, ""), "apply -f -", 0)
	before := f.state("statefulset")
	f.expect(f.t, `{"accounts":["demo*"],"readinessTimeout":"0s"}`, "group set "+f.name+" -f -", 0)
	f.change(rollbackWorkload("StatefulSet", "2", `"replicas":2,`, unschedulable), "apply -f -", 0)
	must.NoError(f.t, testenv.Wait(must.Context(f.t, time.Minute), func(context.Context) error {
		if images := f.direct("", "get pods -o jsonpath={..image}"); !strings.Contains(images, "web:2") {
			return fmt.Errorf("the pods have the images %s", images)
		}
		return nil
	}))
	f.expect(f.t, `{"accounts":["demo*"],"readinessTimeout":"2m","waves":[{"size":1,"soak":"0s"}]}`,
		"group set "+f.name+" -f -", 0)
	f.expect(f.t, "", "group rollback "+f.name+" --dry-run", 0, "pod/stateful/web-1", "would be removed", "!web-0")
	f.rollBack(0, "pod/stateful/web-1", "blocked its StatefulSet", "!web-0")
	f.expectState("statefulset", before)
}

func testRollbackKeepsNewerChanges(f rollbackFixture) {
	f.change(rollbackApplication("1", `"replicas":1,`, ""), "apply -f -", 0)
	f.change(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"flags"},"data":{"a":"b"}}
`+rollbackApplication("2", `"replicas":2,`, ""), "apply -f -", 0)
	f.direct("", "scale deployment/web --replicas=4")
	f.direct("", "label deployment/web team=shop")
	f.direct("", `patch configmap settings --patch {"data":{"hotfix":"yes","v2":"no"}}`)
	edited := f.state(rollbackKinds)
	f.rollBack(1, "rollback incomplete", "it was changed after the rollout: data.v2 by kubectl-patch")
	f.expectState(rollbackKinds, edited)
	f.direct("", `patch configmap settings --patch {"data":{"v2":"yes"}}`)
	f.rollBack(0, "its replicas were changed")
	got := f.direct("", "get deployment/web configmap/settings -o jsonpath={..replicas},{..image},{..team},{..hotfix}")
	if !strings.HasPrefix(got, "4") || !strings.HasSuffix(got, ",web:1,shop,yes") {
		f.t.Errorf("got %s", got)
	}
}

// The manifest has another API version than the one in which the cluster prefers to return the object.
func testRollbackOfOtherVersion(f rollbackFixture) {
	autoscaler := func(maxReplicas int) string {
		return fmt.Sprintf(`{"apiVersion":"autoscaling/v1","kind":"HorizontalPodAutoscaler","metadata":{"name":"web"},
"spec":{"maxReplicas":%d,"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"web"}}}`, maxReplicas)
	}
	for _, maxReplicas := range []int{2, 3} {
		before := f.state("hpa")
		f.change(autoscaler(maxReplicas), "apply -f -", 0)
		f.rollBack(0, "rolled back 1 of 1")
		f.expectState("hpa", before)
		f.change(autoscaler(maxReplicas), "apply -f -", 0)
	}
}
