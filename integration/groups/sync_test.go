package groups

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/testenv"
)

// syncFixture has a group of two clusters. The tests sync the first cluster, which is also the only member of the group
// NAME-other.
type syncFixture struct {
	rollbackFixture

	apply string
}

func TestSync_AgreesWithDrift(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		Clusters: 2})
	x := newTerminal(t, env)
	for name, test := range map[string]func(syncFixture){
		"joins": testSyncOfNewMember, "newer": testSyncKeepsNewerDeploys, "edits": testSyncKeepsEdits,
		"autoscaled": testSyncKeepsAutoscaledReplicas, "ports": testSyncOfSecondProtocol, "patched": testSyncOfPatch,
	} {
		for side, apply := range map[string]string{"client": "apply -f -", "server": "apply --server-side=true -f -"} {
			t.Run(name+"-"+side, func(t *testing.T) {
				f := syncFixture{rollbackFixture{terminal: x, t: t, name: name + "-" + side}, apply}
				for n := range env.Clusters {
					x.kubectl(t, n, "", "create namespace "+f.name)
				}
				f.setGroup(f.name, "*")
				f.setGroup(f.name+"-other", env.Clusters[0].Account)
				test(f)
			})
		}
	}
}

func (f syncFixture) setGroup(name, accounts string) {
	f.expect(f.t, fmt.Sprintf(`{"accounts":[%q],"readinessTimeout":"0s"}`, accounts), "group set "+name+" -f -", 0)
}

// deployWithoutFirst deploys while the first cluster is not a member.
func (f syncFixture) deployWithoutFirst(manifests string) {
	f.setGroup(f.name, f.env.Clusters[1].Account)
	f.change(manifests, f.apply, 0)
	f.setGroup(f.name, "*")
}

func (f syncFixture) sync(flags string, code int, texts ...string) {
	f.t.Helper()
	f.expect(f.t, "", "group sync "+f.name+" "+flags, code, texts...)
	if code == 0 {
		f.expectDrift(0, "No drift")
	}
}

func (f syncFixture) expectField(object, path, want string) {
	f.t.Helper()
	if got := f.direct("", "get "+object+" -o jsonpath={"+path+"}"); got != want {
		f.t.Errorf("%s has %s %s, want %s", object, path, got, want)
	}
}

func syncSettings(data string) string {
	return `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings"},"data":{` + data + "}}\n"
}

func testSyncOfNewMember(f syncFixture) {
	f.change(syncSettings(`"a":"1","dropped":"1"`), f.apply, 0)
	f.deployWithoutFirst(syncSettings(`"a":"1"`) +
		`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"login"},"stringData":{"password":"hunter2"}}` +
		strings.Replace(rollbackWorkload("Deployment", "1", "", ""), `"image"`,
			`"resources":{"requests":{"cpu":"0.5"}},"image"`, 1))
	f.expectDrift(1, "data.dropped")
	f.sync("", 0, "created", "updated", "1 of 2 clusters already in sync", "!outdated")
	f.expectField("configmap/settings", ".data", `{"a":"1"}`)
	f.direct("", `patch configmap settings -p {"data":{"added":"1"}}`)
	f.sync("", 0, "2 of 2 clusters already in sync")
}

func testSyncKeepsNewerDeploys(f syncFixture) {
	f.change(syncSettings(`"a":"1"`), f.apply, 0)
	for target, want := range map[string]string{
		f.name + "-other": "of group " + f.name + "-other", f.env.Clusters[0].Account: "through the account",
	} {
		kubectl := "kubectl " + target + " -- -n " + f.name + " "
		f.expect(f.t, syncSettings(`"a":"2"`), kubectl+f.apply, 0)
		f.sync("", 1, "skipped", "--overwrite", "1 of 2 clusters already in sync")
		f.expectField("configmap/settings", ".data.a", "2")
		f.sync("-o json", 1, "Superseded", want)
		f.sync("--overwrite", 0, "updated")
	}
}

func testSyncKeepsEdits(f syncFixture) {
	f.change(syncSettings(`"a":"1","b":"1"`), f.apply, 0)
	for edit, want := range map[string]string{
		`patch configmap settings -p {"data":{"a":"2"}}`:  "data.a by kubectl-patch",
		`patch configmap settings -p {"data":{"b":null}}`: "data.b",
		f.apply: "data.a by kubectl",
	} {
		f.direct(syncSettings(`"a":"2","b":"1"`), edit)
		f.sync("", 1, "skipped", want)
		f.expectDrift(1, "fairlead group sync "+f.name+" --overwrite")
		f.sync("--overwrite", 0, "updated")
	}
}

func testSyncKeepsAutoscaledReplicas(f syncFixture) {
	f.change(rollbackWorkload("Deployment", "1", `"replicas":1,`, ""), f.apply, 0)
	f.direct(`{"apiVersion":"autoscaling/v2","kind":"HorizontalPodAutoscaler","metadata":{"name":"web"},
"spec":{"maxReplicas":5,"scaleTargetRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"web"}}}`, "create -f -")
	f.direct("", "scale deployment/web --replicas=3")
	for i, spec := range []string{`"replicas":1,`, ""} {
		f.deployWithoutFirst(rollbackWorkload("Deployment", fmt.Sprint(i+2), spec, ""))
		f.sync("", 0, "updated")
		f.expectField("deployment/web", ".spec.replicas", "3")
	}
}

func testSyncOfSecondProtocol(f syncFixture) {
	const service = `{"apiVersion":"v1","kind":"Service","metadata":{"name":"web"},
"spec":{"ports":[{"name":"tcp","port":443,"protocol":"TCP"}%s]}}`
	f.expect(f.t, fmt.Sprintf(service, ""), "kubectl "+f.name+"-other -- -n "+f.name+" "+f.apply, 0)
	f.deployWithoutFirst(fmt.Sprintf(service, `,{"name":"udp","port":443,"protocol":"UDP"}`))
	if strings.Contains(f.apply, "--server-side") {
		f.sync("", 0, "updated")
		return
	}
	for _, flags := range []string{"--dry-run", "", "--overwrite"} {
		f.sync(flags, 1, "an apply does not repair", "!updated")
	}
	f.direct("", "delete service web")
	f.sync("", 0, "created")
}

func testSyncOfPatch(f syncFixture) {
	manifests := syncSettings(`"a":"1"`) + rollbackWorkload("Deployment", "1", `"minReadySeconds":1,`, "") +
		`{"apiVersion":"networking.k8s.io/v1","kind":"NetworkPolicy","metadata":{"name":"web","labels":{"a":"1"}}}`
	patch := func(accounts, value string) {
		f.setGroup(f.name, accounts)
		f.change("", `patch deployment web -p {"spec":{"minReadySeconds":`+value+`}}`, 0)
		f.change("", `patch networkpolicy web -p {"metadata":{"labels":{"a":"`+value+`"}}}`, 0)
		f.setGroup(f.name, "*")
	}
	f.deployWithoutFirst(manifests)
	patch(f.env.Clusters[1].Account, "2")
	f.sync("", 0, "created", "!outdated")
	patch("*", "3")
	patch(f.env.Clusters[1].Account, "4")
	f.sync("", 0, "updated")
	f.expectField("deployment/web", ".spec.minReadySeconds", "4")

	f.change("", `patch configmap settings -p {"data":{"a":"2","added":"1"}}`, 0)
	if strings.Contains(f.apply, "--server-side") {
		f.expectDrift(6, "not checked")
		return
	}
	f.direct("", "delete configmap settings")
	f.sync("", 0, "created")
	f.expectField("configmap/settings", ".data", `{"a":"2","added":"1"}`)
	f.change(manifests, f.apply, 0)
	f.expectField("configmap/settings", ".data", `{"a":"1","added":"1"}`)
}
