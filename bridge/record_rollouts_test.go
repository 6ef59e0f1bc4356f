package bridge_test

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// rolloutScenario is a group of three members with per-cluster values. Version v1 reached every member, and the
// scenario describes how the rollout of v2 ended.
type rolloutScenario struct {
	group        string
	autoRollback bool
	// denied is the argument of FakeClusters.Deny during the rollout of v2.
	denied               []string
	state, rollbackState string
	// versions holds the version that each member runs afterward.
	versions [3]string
}

var rolloutScenarios = []rolloutScenario{
	{group: "cafe", state: "complete", versions: [3]string{"v2", "v2", "v2"}},
	{group: "mill", denied: []string{"apply mill-2"}, state: "stopped", versions: [3]string{"v2", "v1", "v1"}},
	{
		group: "dock", autoRollback: true, denied: []string{"apply dock-3", "patch dock-2"},
		state: "stopped", rollbackState: "incomplete", versions: [3]string{"v1", "v2", "v1"},
	},
}

func (s rolloutScenario) members() []string {
	return []string{s.group + "-1", s.group + "-2", s.group + "-3"}
}

// recordRollouts runs rolloutScenarios, and saves what verifyRollouts needs.
func recordRollouts(t *testing.T, b *bridgetest.Bridge, folder string) {
	clusters := &bridgetest.FakeClusters{}
	for _, s := range rolloutScenarios {
		connectFakeAgent(t, b, clusters.Handle, s.members()...)
		definition := fmt.Sprintf(`{"name":%q,"accounts":["%[1]s-*"],"waves":[1,2],"autoRollback":%t,"substitute":true,`+
			`"values":{"size":2,"debug":true,"city":"Köln"},"overrides":[{"labels":{"env":"prod"},"values":{"debug":false}},`+
			`{"accounts":["%[1]s-2"],"values":{"size":7}}]}`, s.group, s.autoRollback)
		callAdmin(t, b, "SetGroup", fmt.Sprintf(`{"definition":%q}`, definition), &adminv1.SetGroupResponse{})
		callAdmin(t, b, "ReleaseGroups", "{}", &adminv1.ReleaseGroupsResponse{})
		if c := deployVersion(t, b, s.group, "v1"); c.ExitCode != 0 {
			t.Fatalf("cannot deploy v1: %+v", c)
		}
		clusters.Deny(s.denied...)
		c := deployVersion(t, b, s.group, "v2")
		var list adminv1.ListRolloutsResponse
		writeFile(t, filepath.Join(folder, s.group+"-rollout.json"),
			callAdmin(t, b, "ListRollouts", fmt.Sprintf(`{"group":%q,"id":%q}`, s.group, c.Resume), &list))
		if r := list.GetRollouts()[0]; r.GetState() != s.state || r.GetRollback().GetState() != s.rollbackState {
			t.Errorf("got rollout %v, want %+v", r, s)
		}
		for i, member := range s.members() {
			checkVersion(t, clusters, member, s.versions[i])
		}
		writeFile(t, filepath.Join(folder, s.group+"-values.json"),
			callAdmin(t, b, "ListGroupValues", fmt.Sprintf(`{"group":%q}`, s.group), &adminv1.ListGroupValuesResponse{}))
	}
	clusters.Edit(func(map[string]kube.Object) { writeJSON(t, filepath.Join(folder, "clusters.json"), clusters) })
}

// deployVersion applies a ConfigMap with placeholders, a Secret, a Deployment, and a ConfigMap that only this version
// has. Each call is a separate pipeline execution.
func deployVersion(t *testing.T, b *bridgetest.Bridge, group, version string) recordedCommand {
	t.Helper()
	manifests := fmt.Sprintf(`{"apiVersion":"v1","kind":"List","items":[
{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings","namespace":"town"},"data":{"text":
 "%[1]s ((fairlead.account)) ((fairlead.values.size)) ((fairlead.values.debug)) ((fairlead.values.city))"}},
{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"notes-%[1]s","namespace":"town"},"data":{"a":"1"}},
{"apiVersion":"v1","kind":"Secret","metadata":{"name":"login","namespace":"town"},"data":{"password":%[2]q}},
{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"app","namespace":"town"},"spec":{"replicas":0,
 "selector":{"matchLabels":{"app":"app"}},"template":{"metadata":{"labels":{"app":"app","version":%[1]q}},
 "spec":{"containers":[{"name":"app","image":"app:%[1]s"}]}}}}]}`, version, encodePassword(version))
	return runCommand(t, b, recordedCommand{Account: group, Execution: "01J" + strings.ToUpper(group+version),
		Stdin: manifests, Arguments: strings.Fields("apply -o json -f -")})
}

func encodePassword(version string) string {
	return base64.StdEncoding.EncodeToString([]byte("password-" + version))
}

// checkVersion fails the test unless a member has the objects of deployVersion with the member's own values.
func checkVersion(t *testing.T, clusters *bridgetest.FakeClusters, member, version string) {
	t.Helper()
	size := 2
	if strings.HasSuffix(member, "-2") {
		size = 7
	}
	got := [...]any{
		clusters.Get(member, "settings").NestedObject("data")["text"],
		clusters.Get(member, "login").NestedObject("data")["password"],
		clusters.Get(member, "app").NestedObject("spec", "template", "metadata", "labels")["version"],
		clusters.Get(member, "notes-v2") != nil,
	}
	want := [...]any{
		fmt.Sprintf("%s %s %d false Köln", version, member, size), encodePassword(version), version, version == "v2",
	}
	if got != want {
		t.Errorf("%s has %v, want %v", member, got, want)
	}
}
