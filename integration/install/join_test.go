package install

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// shell runs a script with kubectl, helm and fairlead on its PATH, configured for the test's cluster and bridge.
func (x *fixture) shell(t *testing.T, script string) string {
	t.Helper()
	built, err := buildPrograms()
	must.NoError(t, err)
	tools := filepath.Join(sharedDir, "tools")
	must.NoError(t, os.MkdirAll(tools, 0o755))
	helm, err := findHelm()
	must.NoError(t, err)
	for name, program := range map[string]string{"kubectl": x.env.Kubectl, "fairlead": built["fairlead"][0],
		"fairlead-bridge": built["fairlead-bridge"][0], "fairlead-agent": built["fairlead-agent"][0], "helm": helm} {
		link := filepath.Join(tools, name)
		_ = os.Remove(link) // an earlier environment may have created the link
		must.NoError(t, os.Symlink(program, link))
	}
	kubeconfig, err := clientcmd.LoadFromFile(x.env.Clusters[0].Kubeconfig)
	must.NoError(t, err)
	home := t.TempDir()
	cmd := exec.CommandContext(must.Context(t, 3*time.Minute), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = home
	cmd.Env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"), "HOME="+home,
		"KUBECONFIG="+x.env.Clusters[0].Kubeconfig, "AGENT_CONTEXT="+kubeconfig.CurrentContext,
		"FAIRLEAD_BRIDGE="+x.bridge.Admin, "FAIRLEAD_ADMIN_TOKEN_FILE="+x.bridge.AdminTokenFile)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s\nof\n%s", err, out, script)
	}
	return string(out)
}

// useLocalSources replaces the download URLs in a script with paths in the working tree.
func useLocalSources(t *testing.T, script string) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	must.NoError(t, err)
	const tree = "https://raw.githubusercontent.com/fairlead/fairlead"
	// Match any release version.
	script = regexp.MustCompile(tree+`/v[0-9.]+`).ReplaceAllString(script, tree)
	script = regexp.MustCompile(`\?ref=v[0-9.]+`).ReplaceAllString(script, "")
	script = regexp.MustCompile(`git clone --depth 1 --branch v[0-9.]+ https://github.com/fairlead/fairlead (\S+)`).
		ReplaceAllString(script, "mkdir $1 && cp -r "+root+"/operator $1")
	return strings.NewReplacer(
		"curl -fsSLO "+tree, "cp -t . "+root,
		"curl -fsSL "+tree, "cat "+root,
		"oci://ghcr.io/fairlead/charts/fairlead-agent", filepath.Join(root, "agent/deploy/helm/fairlead-agent"),
		"https://github.com/fairlead/fairlead//agent", filepath.Join(root, "agent"),
		tree, root,
	).Replace(script)
}

// liveObjects returns the Deployments, ConfigMaps and Secrets of a namespace.
func (x *fixture) liveObjects(t *testing.T, namespace string) []*object {
	t.Helper()
	list, err := ParseObjects([]byte(x.shell(t, "kubectl -n "+namespace+" get deployment,configmap,secret -o json")))
	must.NoError(t, err)
	var all []*object
	items, err := list[0].ToList()
	must.NoError(t, err)
	for i := range items.Items {
		all = append(all, &items.Items[i])
	}
	return all
}

// joinedAccount has labels and roles that would change their meaning if YAML, a shell or Helm interpreted them.
var joinedAccount = struct {
	flags       string
	labels      map[string]string
	permissions map[string][]string
}{
	flags: `--labels env=prod,yes=no,123=1e3,name=other --labels '"list=a,b"' ` +
		`--labels $'"text=it\'s ""$(exit 1)"" {{ .Values }}\nEOF\n---\n"' ` +
		`--read 'yes,123,EOF,"cn=dev,ou=groups","say ""hi""",$(exit 1)' --write 'Platform Team'`,
	labels: map[string]string{"env": "prod", "yes": "no", "123": "1e3", "name": "other", "list": "a,b",
		"text": "it's \"$(exit 1)\" {{ .Values }}\nEOF\n---\n"},
	permissions: map[string][]string{"READ": {"yes", "123", "EOF", "cn=dev,ou=groups", `say "hi"`, "$(exit 1)"},
		"WRITE": {"Platform Team"}},
}

// joinCommand returns an "agent join" command line.
func (x *fixture) joinCommand(account, namespace, flags string) string {
	return fmt.Sprintf("fairlead agent join --account %s --namespace %s --agent-address %s %s",
		account, namespace, x.bridge.Agents, flags)
}

// joinScript returns the section of the default output of "agent join" that installs the agent with a tool.
func (x *fixture) joinScript(t *testing.T, tool, account, namespace, flags string) string {
	t.Helper()
	output := x.shell(t, x.joinCommand(account, namespace, flags)+" 2>warnings")
	_, script, found := strings.Cut(output, "# --- "+tool)
	if !found {
		t.Fatalf("no section %q in\n%s", tool, output)
	}
	script, _, _ = strings.Cut(script, "\n# ---")
	_, script, _ = strings.Cut(script, "\n") // Skip the rest of the heading.
	return useLocalSources(t, script)
}

// joinedPod returns the pod of a Deployment in the cluster.
func (x *fixture) joinedPod(t *testing.T, namespace, name string) *agentPod {
	t.Helper()
	all := x.liveObjects(t, namespace)
	return newAgentPod(t, x.env, all, deploymentOf(t, all, name).Spec.Template, namespace)
}

// expectJoined checks that the account can deploy, and that the bridge has the labels and roles of joinedAccount.
func (x *fixture) expectJoined(t *testing.T, account string) {
	t.Helper()
	x.expectOperations(t, account, []operation{{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "shop"), true},
		{"delete deployment web --namespace shop", "", true}})
	response, err := x.admin.GetAccount(t.Context(), connect.NewRequest(&adminv1.GetAccountRequest{Name: account}))
	must.NoError(t, err)
	if diff := cmp.Diff(joinedAccount.labels, response.Msg.GetAccount().GetLabels()); diff != "" {
		t.Errorf("labels: %s", diff)
	}
	var declared struct {
		Permissions map[string]struct{ Roles []string }
	}
	must.NoError(t, json.Unmarshal([]byte(response.Msg.GetDeclaration()), &declared))
	permissions := map[string][]string{}
	for name, permission := range declared.Permissions {
		permissions[name] = permission.Roles
	}
	if diff := cmp.Diff(joinedAccount.permissions, permissions); diff != "" {
		t.Errorf("permissions: %s", diff)
	}
}

// can reports whether a service account has a permission, such as "get secrets".
func (x *fixture) can(t *testing.T, namespace, name, permission string) bool {
	t.Helper()
	output := x.shell(t, fmt.Sprintf("kubectl auth can-i %s -A --as=system:serviceaccount:%s:%s || true",
		permission, namespace, name))
	answer := strings.TrimSpace(output)
	if answer != "yes" && answer != "no" {
		t.Fatalf("can-i %s: %s", permission, output)
	}
	return answer == "yes"
}

// testAgentJoin installs agents with each output of "fairlead agent join", and runs them.
func (x *fixture) testAgentJoin(t *testing.T) {
	for _, tool := range []string{"Helm", "kustomize", "kubectl"} {
		t.Run(tool, func(t *testing.T) { x.joinWithScript(t, tool) })
	}
	t.Run("export", x.joinWithExport)
	t.Run("values match Helm", x.joinMatchesHelm)
	t.Run("quota", x.joinWithQuota)
	t.Run("forbidden deploy", x.joinAfterDenial)
	t.Run("removal", x.joinAndRemove)
	t.Run("guide tokens", x.testGuideTokens)
	t.Run("arbitrary user", x.joinAsArbitraryUser)
}

func (x *fixture) joinWithScript(t *testing.T, tool string) {
	account, namespace := "join-"+tool, "join-"+strings.ToLower(tool)
	x.shell(t, x.joinScript(t, tool, account, namespace, "--rbac admin "+joinedAccount.flags))
	if !x.can(t, namespace, "fairlead-agent", "'*' '*'") {
		t.Error("the admin level does not grant full access")
	}
	x.shell(t, x.joinScript(t, tool, account, namespace, joinedAccount.flags))
	if x.can(t, namespace, "fairlead-agent", "'*' '*'") {
		t.Error("joining again at a lower level kept the admin level")
	}
	output := x.shell(t, "set +e\n"+x.joinScript(t, tool, "other", namespace, "")+"\necho exit code $?")
	if !strings.Contains(output, "serves other accounts") || !strings.Contains(output, "exit code 1") {
		t.Errorf("the script for a second account did not stop: %s", output)
	}
	x.joinedPod(t, namespace, "fairlead-agent").run()
	x.expectJoined(t, account)
}

func (x *fixture) joinWithExport(t *testing.T) {
	const namespace, first, second = "join-export", "fairlead-agent-first", "fairlead-agent-second"
	apply := func(account, flags string) {
		x.shell(t, x.joinCommand(account, namespace, flags)+" --export | kubectl apply --validate=strict -f -")
	}
	apply("first", "--rbac admin")
	if !x.can(t, namespace, first, "'*' '*'") {
		t.Error("the admin level does not grant full access")
	}
	before := deploymentOf(t, x.liveObjects(t, namespace), first).Spec.Template
	apply("first", joinedAccount.flags)
	if x.can(t, namespace, first, "'*' '*'") {
		t.Error("joining again at a lower level kept the admin level")
	}
	if cmp.Equal(before, deploymentOf(t, x.liveObjects(t, namespace), first).Spec.Template) {
		t.Error("joining again does not restart the agent")
	}
	apply("second", "--rbac view")
	x.joinedPod(t, namespace, first).run()
	x.joinedPod(t, namespace, second).run()
	x.expectJoined(t, "first")
	x.expectOperations(t, "second", []operation{{"-o json get pod --namespace shop", "", true},
		{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "shop"), false}})

	// kubectl copies each resource to an annotation on that resource, so only readers of the Secret can see the token.
	if x.can(t, namespace, second, "get secrets") || x.can(t, namespace, second, "list secrets") {
		t.Error("the view level can read Secrets")
	}
	visible := x.shell(t, "kubectl -n "+namespace+" get -o yaml --show-managed-fields namespaces,serviceaccounts,"+
		"configmaps,deployments,replicasets,pods,events,clusterroles,clusterrolebindings\n"+
		"kubectl -n "+namespace+" describe secrets")
	for _, name := range []string{first, second} {
		secret, err := x.kube.CoreV1().Secrets(namespace).Get(t.Context(), name+"-token", metav1.GetOptions{})
		must.NoError(t, err)
		token := secret.Data["token"]
		if strings.Contains(visible, string(token)) ||
			strings.Contains(visible, base64.StdEncoding.EncodeToString(token)) {
			t.Errorf("the token of %s is visible outside its Secret", name)
		}
	}
}

// joinAsArbitraryUser runs the agent as OpenShift does: with an arbitrary user ID and group 0. The root file system is
// read-only for that user, and has no /etc/passwd and no home directory.
func (x *fixture) joinAsArbitraryUser(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root: to change the agent's user and root directory")
	}
	const account, namespace, name, userID = "openshift", "join-openshift", "fairlead-agent-openshift", 1000680000
	x.shell(t, x.joinCommand(account, namespace, joinedAccount.flags)+" --openshift --export | kubectl apply -f -")
	// The restricted SCC assigns an fsGroup. Other SCCs do not, and the token then belongs to group 0.
	for scc, fsGroup := range map[string]*int64{"with fsGroup": new(int64(userID)), "without fsGroup": nil} {
		t.Run(scc, func(t *testing.T) {
			a := x.joinedPod(t, namespace, name)
			if s := a.Spec.SecurityContext; s.RunAsUser != nil || s.RunAsGroup != nil || s.FSGroup != nil {
				t.Fatalf("the pod has fixed IDs: %v", s)
			}
			a.Spec.SecurityContext.FSGroup = fsGroup
			user := &syscall.Credential{Uid: userID, Gid: 0}
			if fsGroup != nil {
				user.Groups = []uint32{userID}
			}
			a.useInClusterConfig(x.env, name)
			a.confine(user)
			a.run()
			x.expectJoined(t, account)
		})
	}
}
