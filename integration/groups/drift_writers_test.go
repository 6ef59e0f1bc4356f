package groups

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// These tests cover changes that have the same field manager as a deploy, and what a rollback reports about them.

func TestDriftAndRollback_AfterDirectChanges(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.FullCluster})
	x := newTerminal(t, env)
	for name, test := range map[string]func(rollbackFixture){
		"restored": testDriftAfterRollback, "writers": testDriftOfOtherWriters, "webhook": testDriftWithCreationWebhook,
		"denied": testDriftWithoutDryRun, "hotfix": testRollbackAfterHotfix,
	} {
		t.Run(name, func(t *testing.T) {
			x.expect(t, `{"accounts":["demo*"],"readinessTimeout":"0s"}`, "group set "+name+" -f -", 0)
			x.kubectl(t, 0, "", "create namespace "+name)
			test(rollbackFixture{terminal: x, t: t, name: name})
		})
	}
}

func (f rollbackFixture) expectDrift(code int, texts ...string) {
	f.t.Helper()
	f.expect(f.t, "", "group drift "+f.name, code, texts...)
}

// denyDeployments makes the cluster reject every write of a Deployment in the namespace, including dry runs.
func (f rollbackFixture) denyDeployments() {
	f.direct(fmt.Sprintf(`
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: %[1]s}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE, UPDATE]}]
  validations: [{expression: "false"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: %[1]s}
spec: {policyName: %[1]s, validationActions: [Deny]}
`, f.name), "apply -f -")
	must.NoError(f.t, testenv.Wait(must.Context(f.t, time.Minute), func(context.Context) error {
		_, output := runProgram(f.t, f.env.Kubectl, "", "--kubeconfig", f.env.Clusters[0].Kubeconfig, "-n", f.name,
			"create", "deployment", "probe", "--image=web:1", "--dry-run=server")
		if !strings.Contains(output,
			"denied request") {
			return errors.New("the policy is not active")
		}
		return nil
	}))
}

// A rollback restores the edits that a deploy has overwritten, and writes them with the field manager of a deploy.
func testDriftAfterRollback(f rollbackFixture) {
	f.change(rollbackApplication("1", `"replicas":1,`, ""), "apply -f -", 0)
	f.direct("", "set image deployment/web app=web:hot")
	f.direct("", "scale deployment/web --replicas=5")
	f.direct("", `patch secret login -p {"stringData":{"password":"hunter9"}}`)
	edits := []string{"image 1 → hot", "replicas 1 → 5", "data.password changed", "!No drift", "!hunter", "!webhook"}
	f.expectDrift(1, edits...)
	for _, command := range []string{"apply -f -", "delete deployment/web"} {
		f.change(rollbackApplication("2", `"replicas":2,`, ""), command, 0)
		f.rollBack(0)
		f.expectDrift(1, edits...)
	}
}

// retryOnConflict runs kubectl on the first member, and retries after a conflict. "kubectl replace" reads the resource
// version before it writes, and the Deployment controller can update the status in between.
func (f rollbackFixture) retryOnConflict(stdin, command string) {
	f.t.Helper()
	arguments := append([]string{"--kubeconfig", f.env.Clusters[0].Kubeconfig, "-n", f.name},
		strings.Fields(command)...)
	must.NoError(f.t, testenv.Wait(must.Context(f.t, time.Minute), func(context.Context) error {
		code, output := runProgram(f.t, f.env.Kubectl, stdin, arguments...)
		if strings.Contains(output, "the object has been modified") {
			return errors.New(output)
		}
		if code != 0 {
			f.t.Fatalf("kubectl %s: %s", command, output)
		}
		return nil
	}))
}

func testDriftOfOtherWriters(f rollbackFixture) {
	deployed := rollbackWorkload("Deployment", "1", `"replicas":2,`, "")
	edited := strings.Replace(deployed, "web:1", "web:hot", 1)
	for _, command := range []string{
		"apply -f -", "apply --server-side --force-conflicts -f -", "replace -f -", "replace --save-config -f -",
		"set image deployment/web app=web:hot --field-manager=kubectl-client-side-apply",
	} {
		f.change(deployed, "apply -f -", 0)
		f.expectDrift(0, "No drift")
		f.retryOnConflict(edited, command)
		f.expectDrift(1, "image 1 → hot")
	}
	f.change(deployed, "apply -f -", 0)
	member := "kubectl " + f.env.Clusters[0].Account + " -- -n " + f.name + " apply -f -"
	f.expect(f.t, edited, member, 0)
	f.expectDrift(1, "image 1 → hot")

	// The deployed manifest itself is drift once the group has been scaled.
	f.change(deployed, "apply -f -", 0)
	f.change("", "scale deployment/web --replicas=3", 0)
	f.expect(f.t, deployed, member, 0)
	f.expectDrift(1, "replicas 3 → 2")
}

func testDriftWithCreationWebhook(f rollbackFixture) {
	f.installWebhook(f.t, 0, f.name, "CREATE")
	f.change(rollbackWorkload("Deployment", "1", `"replicas":1,`, ""), "apply -f -", 0)
	f.expectDrift(0, "No drift")
	f.direct("", "scale deployment/web --replicas=5")
	f.change(rollbackWorkload("Deployment", "2", `"replicas":2,`, ""), "apply -f -", 0)
	f.rollBack(0)
	f.expectDrift(1, "replicas 1 → 5", "!image", "!proxy")
	if got := f.direct("", "get deployments -o name"); got != "deployment.apps/web\n" {
		f.t.Errorf("the namespace has %s", got)
	}
}

// Only a dry run shows whether the API server omits a false value, or someone has removed it.
func testDriftWithoutDryRun(f rollbackFixture) {
	f.change(rollbackWorkload("Deployment", "1", "", `"automountServiceAccountToken":false,`), "apply -f -", 0)
	f.direct("", `patch deployment web -p {"spec":{"template":{"spec":{"automountServiceAccountToken":null}}}}`)
	f.expectDrift(1, "automountServiceAccountToken false → (none)")
	f.denyDeployments()
	f.expectDrift(6, "not checked: the dry run failed", "!No drift")
}

func testRollbackAfterHotfix(f rollbackFixture) {
	account, dryRun := f.env.Clusters[0].Account, "group rollback "+f.name+" --dry-run"
	f.change(rollbackApplication("1", "", ""), "apply -f -", 0)
	f.change(rollbackApplication("2", "", ""), "apply -f -", 0)
	f.expect(f.t, "", dryRun, 0, "would roll back 1 of 1", "deployment/hotfix/web", "would be restored", "!rolled back",
		"!(by ")
	f.direct("", "set image deployment/web app=web:hot")
	f.direct("", "label deployment/web team=shop")
	f.expect(f.t, "", dryRun, 1, "would be skipped", "would not be restored: "+account, "!was not rolled back")
	f.rollBack(1, "skipped", "it was changed after the rollout: image by kubectl-set\n", "undo that change and run",
		"; not restored: "+account+"\n", "!failed", "!web:hot")
	// The release is withdrawn, so no advice may lead back to it.
	f.expectDrift(6, "not checked: its last rollback is incomplete in "+account, "!--overwrite")

	f.direct("", "set image deployment/web app=web:2")
	f.rollBack(0, "rolled back 1 of 1", "!already")
	f.expectDrift(0, "No drift")
	f.rollBack(0, "already rolled back; nothing was changed", "already restored")
	f.expect(f.t, "", dryRun, 0, "already rolled back", "!would")
}
