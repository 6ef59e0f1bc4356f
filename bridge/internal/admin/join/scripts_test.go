package join_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/admin/join"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// fakeTools defines kubectl and helm as shell functions that record their arguments and input. Every context exists,
// unless CONTEXTS lists them.
const fakeTools = `
record() { echo "$*" >>"$DIR/arguments"; case "$*" in *"-f -") cat >"$DIR/$1.input";; esac; }
helm() { record helm "$@"; }
kubectl() {
  case "$*" in
    "config get-contexts -o name") printf '%s\n' ${CONTEXTS-a b};;
    "config get-contexts"*) [ -z "${CONTEXTS+set}" ] || printf '%s\n' $CONTEXTS | grep -qx "$3";;
    --context*"get configmap"*) printf %s "$CONFIG";;
    *) record kubectl "$@";;
  esac
}
`

// runScript runs a script in a namespace whose agent has the given configuration. It returns a function that reads
// the files that the script and the fake tools wrote.
func runScript(t *testing.T, script join.Script, config string) (read func(string) string, output string, err error) {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", fakeTools+script.Text)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "DIR=" + dir, "CONFIG=" + config}
	out, err := cmd.CombinedOutput()
	return func(name string) string {
		content, _ := os.ReadFile(filepath.Join(dir, name)) // A missing file reads as empty.
		return string(content)
	}, string(out), err
}

func TestScripts_AreSelfContainedAndKeepTokenOutOfArguments(t *testing.T) {
	for _, level := range join.RBACLevels {
		a := newAgent()
		a.RBACLevel = level
		scripts := newFakeBridge().enroll(t, a).Scripts
		if len(scripts) != 3 {
			t.Fatalf("%s: got %d scripts", level, len(scripts))
		}
		for _, script := range scripts {
			read, output, err := runScript(t, script, "")
			if err != nil || strings.Contains(read("arguments"), token) ||
				!strings.Contains(read("kubectl.input")+read("fairlead-agent/token"), token) {
				t.Errorf("%s, %s: %v: %s\narguments:\n%s", level, script.Name, err, output, read("arguments"))
			}
			if strings.Contains(script.Text, "github") || strings.Contains(script.Text, "ghcr.io") {
				t.Errorf("%s, %s refers to GitHub:\n%s", level, script.Name, script.Text)
			}
		}
	}
}

func TestScripts_NameTheContextInEveryCommand(t *testing.T) {
	for _, script := range newFakeBridge().enroll(t, newAgent()).Scripts {
		for variables, want := range map[string]string{
			"CONTEXTS='other prod-eu'":                     "-context prod-eu ",
			"CONTEXTS='other prod-eu' AGENT_CONTEXT=other": "-context other ",
			"CONTEXTS=only":                                "-context only ",
			"CONTEXTS=":                                    "-context  ",
		} {
			read, _, err := runScript(t, join.Script{Text: variables + "\n" + script.Text}, "")
			must.NoError(t, err)
			for command := range strings.Lines(read("arguments")) {
				if !strings.Contains(command, want) {
					t.Errorf("%s with %s: %q lacks %q", script.Name, variables, command, want)
				}
			}
		}
	}
}

func TestScripts_StopIfTheContextIsMissingOrAmbiguous(t *testing.T) {
	for _, script := range newFakeBridge().enroll(t, newAgent()).Scripts {
		for _, variables := range []string{"CONTEXTS='a b'", "CONTEXTS=only AGENT_CONTEXT=missing"} {
			read, output, err := runScript(t, join.Script{Text: variables + "\n" + script.Text}, "")
			if err == nil || read("arguments") != "" || !strings.Contains(output, "set AGENT_CONTEXT") {
				t.Errorf("%s with %s: %v: %s", script.Name, variables, err, output)
			}
		}
	}
}

func TestScripts_KeepLabelsAndRolesAsText(t *testing.T) {
	type account struct {
		Labels      map[string]any   `json:"labels"`
		Permissions map[string][]any `json:"permissions"`
	}
	a := newAgent()
	a.ReadRoles = []string{`it's "quoted"`, "$(echo injected)", "`echo injected`", "cn=a,ou=b", "yes", "123", "EOF", `a\nb`}
	a.Labels = map[string]string{"lines": "a\nEOF\necho injected\n---\nb", "yes": "no", "123": "1e3", "empty": "",
		"$(id)": "{{ .Values }} # é\u2028\x1b😀"}
	want := account{Labels: map[string]any{}, Permissions: map[string][]any{"WRITE": {"ops"}}}
	for _, role := range a.ReadRoles {
		want.Permissions["READ"] = append(want.Permissions["READ"], role)
	}
	for key, value := range a.Labels {
		want.Labels[key] = value
	}
	for _, script := range newFakeBridge().enroll(t, a).Scripts {
		read, output, err := runScript(t, script, "")
		if err != nil || output != "" {
			t.Fatalf("%s: %v: %s", script.Name, err, output)
		}
		text := read("helm.input") + read("fairlead-agent/fairlead-agent.yml")
		if script.Name == "kubectl" {
			all, _ := parseResources(t, read("kubectl.input"))
			text, _ = nestedField(t, all["ConfigMap"], "data", "fairlead-agent.yml").(string)
		}
		var got struct {
			Accounts   []account
			Kubernetes struct{ Accounts []account }
		}
		must.NoError(t, yaml.Unmarshal([]byte(text), &got))
		if diff := cmp.Diff([]account{want}, append(got.Accounts, got.Kubernetes.Accounts...)); diff != "" {
			t.Errorf("%s: %s", script.Name, diff)
		}
	}
}

func TestScripts_StopIfAgentServesOtherAccounts(t *testing.T) {
	const header = "kubernetes:\n  accounts:\n"
	for config, stops := range map[string]bool{
		header + "    - name: \"prod-eu\"\n      labels:\n        \"name\": \"other\"\n": false,
		header + "    - {name: \"prod-eu\", serviceAccount: true}\n":                     false,
		header + "  - labels:\n      name: other\n    name: prod-eu\n":                   false,
		header + "    - {name: \"prod-eu-2\", serviceAccount: true}\n":                   true,
		header + "  - name: prod-eu # Europe\n":                                          false,
		header + "  - name: \"prod-eu west\"\n":                                          true,
		header + "  - name: prod-eu west\n":                                              true,
		header + "  - name: prod-eu\n  - name: prod-us\n":                                true,
		`{"kubernetes": {"accounts": [{"name": "prod-us"}]}}`:                            true,
	} {
		for _, script := range newFakeBridge().enroll(t, newAgent()).Scripts {
			read, output, err := runScript(t, script, config)
			if (err != nil) != stops || (read("arguments") == "") != stops ||
				strings.Contains(output, "serves other accounts") != stops {
				t.Errorf("%s with\n%s\ngot %v: %s; want the script to stop: %t", script.Name, config, err, output, stops)
			}
		}
	}
}

func TestScripts_KeepAccountNameAsText(t *testing.T) {
	const name = `{it's "$(echo injected)" #1: é}`
	a := newAgent()
	a.Account = name
	installation := newFakeBridge().enroll(t, a)
	all, _ := parseResources(t, installation.Manifest)
	if problems := validation.IsDNS1123Label(all["Deployment"].GetName()); len(problems) > 0 {
		t.Errorf("Deployment %q: %v", all["Deployment"].GetName(), problems)
	}
	ownConfig, _ := nestedField(t, all["ConfigMap"], "data", "fairlead-agent.yml").(string)
	for _, script := range installation.Scripts {
		// Helm renders the name in single quotes.
		for _, config := range []string{"", ownConfig, `  - name: '{it''s "$(echo injected)" #1: é}'`} {
			read, output, err := runScript(t, script, config)
			if err != nil || output != "" {
				t.Fatalf("%s with %q: %v: %s", script.Name, config, err, output)
			}
			if script.Name == "Helm" && !strings.Contains(read("arguments"), `accounts[0].name=\`+name+" --set") {
				t.Errorf("Helm's arguments: %s", read("arguments"))
			}
		}
		if _, output, err := runScript(t, script, "  - name: other"); err == nil || !strings.Contains(output, name) {
			t.Errorf("%s with another account: %v: %s", script.Name, err, output)
		}
	}
}

// Helm splits the value of --set at every comma that is not escaped.
func TestScripts_PassSeveralPinsToHelmAsOneValue(t *testing.T) {
	b := newFakeBridge()
	b.status.CaPin = "sha256:1a,sha256:2b"
	var arguments string
	for _, script := range b.enroll(t, newAgent()).Scripts {
		read, _, err := runScript(t, script, "")
		must.NoError(t, err)
		arguments += read("arguments")
	}
	if want := `--set bridge.caPin=sha256:1a\,sha256:2b `; !strings.Contains(arguments, want) {
		t.Errorf("no %q in the arguments:\n%s", want, arguments)
	}
}
