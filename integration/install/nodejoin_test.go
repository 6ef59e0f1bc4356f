package install

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// TestJoin_OnNode joins agents to a bridge that was installed as the guide describes. Clouddriver is a fake.
func TestJoin_OnNode(t *testing.T) {
	n := newNodeInstall(t)
	n.clouddriver = testenv.ClouddriverArtifacts{}
	n.runStep(1)
	n.applySpinnaker()
	n.runStep(2)
	n.runStep(3)
	n.awaitSidecar()
	n.assignBalancerIP()
	n.env = append(n.env, n.shell(
		`printf %s "PATH=$PWD/bin:$(dirname "$(go run ./testenv/cmd/prepare path helm 2>/dev/null)"):$PATH"`))
	run := func(name string, test func()) {
		t.Run(name, func(sub *testing.T) {
			defer func() { n.t = t }()
			n.t = sub
			test()
		})
	}
	run("manifest", n.testJoinManifest)
	run("joining again", n.testJoinAgain)
	for _, tool := range []string{"Helm", "kustomize", "kubectl"} {
		run(tool, func() { n.testJoinScript(tool) })
	}
	run("rules reload", n.testRulesReload)
	run("previous release", n.testJoinWithPreviousRelease)
}

// awaitOutput runs a script until its output matches a pattern, and logs the matching line.
func (n *nodeInstall) awaitOutput(script, pattern string) {
	n.t.Helper()
	line := regexp.MustCompile(`(?m)^.*` + pattern + `.*$`)
	var out string
	err := testenv.Wait(must.Context(n.t, 3*time.Minute), func(context.Context) error {
		if out = n.shell(script + " || true"); !line.MatchString(out) {
			time.Sleep(time.Second)
			return fmt.Errorf("%s does not print %q:\n%s", script, pattern, out)
		}
		return nil
	})
	must.NoError(n.t, err)
	n.t.Logf("$ %s\n%.300s", script, line.FindString(out))
}

// awaitAgents waits until all pods in a namespace are connected and current, and the account works.
func (n *nodeInstall) awaitAgents(namespace, account string) {
	n.t.Helper()
	n.shell("kubectl rollout status --timeout=3m deployment -n " + namespace)
	n.expectServed(account)
}

func (n *nodeInstall) expectServed(account string) {
	n.t.Helper()
	n.awaitOutput("fairlead kubectl "+account+" -- get service kubernetes -n default -o json", `"kind": ?"Service"`)
}

func (n *nodeInstall) awaitAgentLog(namespace, pattern string) {
	n.t.Helper()
	n.awaitOutput("kubectl logs --tail=-1 -l app.kubernetes.io/name=fairlead-agent -n "+namespace, pattern)
}

// replaceAgents deletes the pods of a namespace, and waits for their replacements to connect.
func (n *nodeInstall) replaceAgents(namespace, account string) {
	n.t.Helper()
	n.shell("kubectl delete pods --all -n " + namespace)
	n.shell("kubectl wait pods --all --for=condition=Ready --timeout=3m -n " + namespace)
	n.expectServed(account)
}

// applyCopy applies a manifest in another namespace, and waits for the bridge to reject that agent.
func (n *nodeInstall) applyCopy(file, from, to, message string) {
	n.t.Helper()
	n.shell(fmt.Sprintf(`sed -E 's/(name|namespace): "?%[1]s"?([,}]|$)/\1: %[2]s\2/g; s/:%[1]s:/:%[2]s:/' %[3]s |
		kubectl apply -f -`, from, to, file))
	n.awaitAgentLog(to, message)
	n.shell("kubectl delete deployment --all -n " + to)
}

// endEnrollmentWindows moves the expiry of all tokens that have one into the past.
func (n *nodeInstall) endEnrollmentWindows() {
	db, err := testenv.OpenDatabase(n.cluster.MySQL.DSN)
	must.NoError(n.t, err)
	defer db.Close()
	_, err = db.ExecContext(n.t.Context(), "UPDATE fairlead_token SET expires = created WHERE expires <> 0")
	must.NoError(n.t, err)
	_, err = db.ExecContext(n.t.Context(), `INSERT INTO fairlead_change (nonce, created, changed)
 SELECT 1, MAX(created), '{"token":["*"]}' FROM fairlead_change`)
	must.NoError(n.t, err)
}

func (n *nodeInstall) testJoinManifest() {
	n.shell(strings.Replace(n.steps[3], "|", "| tee ../agent.yaml |", 1))
	n.shell("kubectl -n fairlead scale deployment --all --replicas=2")
	n.awaitAgents("fairlead", guideAccount)
	n.applyCopy("../agent.yaml", "fairlead", "copy", "already used it.*--enroll-within")
	n.awaitOutput("fairlead token list", `1 of 1 .* bound \(rejected an agent`)
	n.awaitOutput("fairlead doctor", "already used")
	n.expectServed(guideAccount)

	n.endEnrollmentWindows()
	n.shell("kubectl apply -f ../agent.yaml\nkubectl apply --server-side --force-conflicts -f ../agent.yaml")
	n.replaceAgents("fairlead", guideAccount)

	// After a long time offline, only the key is still usable.
	n.shell(`secret="-n fairlead secret/fairlead-agent-prod-eu-identity"
kubectl get $secret -o jsonpath='{.data.*}' | base64 -d | sed -n '1,/END PRIVATE KEY/p' | base64 -w0 |
  sed 's/.*/data: {certificate.pem: &}/' | kubectl patch $secret --patch-file /dev/stdin`)
	n.replaceAgents("fairlead", guideAccount)
	n.awaitAgentLog("fairlead", `msg\W+enrolled`)

	n.shell(`sed -n 's/^#   //p' ../agent.yaml | sh`)
	if left := n.shell("kubectl -n fairlead get deployment,secret,role,rolebinding -o name"); left != "" {
		n.t.Errorf("the removal command left:\n%s", left)
	}
}

// testJoinAgain replaces a permanent token with a bound one, then with an expired one, and then with a valid one.
func (n *nodeInstall) testJoinAgain() {
	const join = "fairlead agent join --account again --namespace again --rbac admin --export "
	tokenID := regexp.MustCompile(`Created token (\w+)`)
	apply := func(flags string) string {
		id := tokenID.FindStringSubmatch(n.shell(join + flags + " | kubectl apply -f -"))[1]
		n.awaitAgents("again", "again")
		return id
	}
	permanent := apply("")
	n.awaitOutput("fairlead doctor", permanent)
	bound := apply("--enroll-within 1h")
	n.shell("fairlead token revoke " + permanent)

	n.shell(join + "--enroll-within 1h >../late.yaml")
	n.endEnrollmentWindows()
	n.shell("kubectl apply -f ../late.yaml")
	n.awaitAgents("again", "again")
	n.awaitAgentLog("again", "keeping the previous identity.*has expired")
	n.awaitOutput("fairlead doctor", "expired tokens")
	n.applyCopy("../late.yaml", "again", "late", "has expired.*--enroll-within")

	n.awaitOutput("fairlead token list", apply("--enroll-within 1h")+".* bound")
	n.shell("fairlead token revoke " + bound)
	n.replaceAgents("again", "again")
}

// testJoinScript runs a script of "agent join" twice, at the RBAC level that has no access to Secrets.
func (n *nodeInstall) testJoinScript(tool string) {
	name := strings.ToLower(tool)
	script := n.shell("fairlead agent join --enroll-within 1h --rbac view --account " + name + " --namespace " + name)
	script = regexp.MustCompile(`(?s)# --- ` + tool + `.*?\n\)\n`).FindString(script)
	n.shell(script)
	n.awaitAgents(name, name)
	n.shell(script)
	n.replaceAgents(name, name)
	for _, verb := range []string{"create", "list", "get", "update"} {
		n.awaitOutput(fmt.Sprintf("kubectl auth can-i %s secrets -n %s --as=system:serviceaccount:%[2]s:fairlead-agent",
			verb, name), "^no$")
	}
	if tool == "Helm" {
		n.shell("helm uninstall fairlead-agent -n helm")
		n.awaitOutput("fairlead account list -o name | grep -c helm", "^0$")
	}
}

// testRulesReload adds the first service account rule to the installed configuration, and removes it again.
func (n *nodeInstall) testRulesReload() {
	const processes = "kubectl get pods -l app.kubernetes.io/name=clouddriver " +
		"-o jsonpath='{.items[*].status.containerStatuses[*].containerID}'"
	before := n.shell(processes)
	configure := func(config string) {
		n.shell("cat >\"$(find ../fairlead-install -name fairlead-bridge.yml)\" <<END\n" + config + "\nEND\n" +
			n.steps[2])
	}
	configure(`agents:
  serviceAccounts:
  - issuer: $(kubectl get --raw /.well-known/openid-configuration | sed 's/.*"issuer":"\([^"]*\)".*/\1/')
    jwks: '$(kubectl get --raw /openid/v1/jwks)'
    audience: fairlead
    subjects: ["system:serviceaccount:projected:fairlead-agent"]
    accounts: [projected]`)
	n.shell(`helm install fairlead-agent "oci://$REGISTRY/charts/fairlead-agent" --devel --plain-http \
  -n projected --create-namespace --set serviceAccountToken.audience=fairlead --set bridge.address="$BRIDGES" \
  --set bridge.caPin="$(fairlead status -o json | sed -n 's/.*"caPin": *"\([^"]*\)".*/\1/p')" \
  --set 'accounts[0].name=projected' --set 'accounts[0].serviceAccount=true'`)
	n.awaitAgents("projected", "projected")
	configure("")
	n.awaitOutput("kubectl logs --tail=1 deployment/fairlead-agent -n projected", "no rules for service account tokens")
	if after := n.shell(processes); after != before || before == "" {
		n.t.Errorf("Clouddriver's containers changed from %q to %q", before, after)
	}
}

// testJoinWithPreviousRelease rolls back a bound agent and the bridge, and then joins through the old bridge.
func (n *nodeInstall) testJoinWithPreviousRelease() {
	const join = "fairlead agent join --enroll-within 1h --export --account %[1]s --namespace %[1]s | " +
		"tee ../%[1]s.yaml | kubectl apply -f -"
	n.shell(fmt.Sprintf(join, "before"))
	n.awaitAgents("before", "before")
	n.endEnrollmentWindows()
	n.shell("kubectl -n before set image deployment --all agent=" + n.pushPreviousRelease(testenv.AgentProgram))
	n.awaitAgents("before", "before")
	n.shell("kubectl set image deployment/clouddriver fairlead-bridge=" + n.pushPreviousRelease(testenv.BridgeProgram))
	n.awaitRollout("clouddriver")
	n.replaceAgents("before", "before")
	n.applyCopy("../before.yaml", "before", "before-copy", "has expired")

	n.shell(fmt.Sprintf(join, "after"))
	n.awaitAgents("after", "after")
	n.applyCopy("../after.yaml", "after", "after-copy", "use limit of 1")
}

// pushPreviousRelease pushes a program's image with the binary of the previous release, and returns the image's name.
func (n *nodeInstall) pushPreviousRelease(program string) string {
	t, dir, repository := n.t, n.t.TempDir(), n.cluster.Node.Registry+"/fairlead/"+program
	pushed := release.Build(strings.TrimSpace(n.shell("fairlead --version | awk '{print $NF}'")))
	image, err := crane.Pull(repository+":"+pushed.Tag(), crane.WithContext(t.Context()))
	must.NoError(t, err)
	config, err := image.ConfigFile()
	must.NoError(t, err)
	n.shell(fmt.Sprintf("cd %q\ninstall -D %q .%s\ntar -cf layer.tar .%[3]s", dir,
		testenv.Release(t, matrix.PreviousRelease(t).Commit)[program], config.Config.Entrypoint[0]))
	image, err = crane.Append(image, filepath.Join(dir, "layer.tar"))
	must.NoError(t, err)
	must.NoError(t, crane.Push(image, repository+":previous", crane.WithContext(t.Context())))
	return repository + ":previous"
}
