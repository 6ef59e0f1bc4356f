package identity

import (
	"encoding/base64"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/testenv"
)

// An API server that rejects one value of a Secret quotes the other values in its error.
func TestRejectedSecret_ValuesReachNobody(t *testing.T) {
	const account, group, value = "redaction-a", "redaction-group", "value-of-a-rejected-secret"
	p := newFixtureWithCluster(t, testenv.FullCluster)
	b := p.startBridge(func(config map[string]any) {
		config["log"] = map[string]any{"level": "debug", "format": "text"}
		section(config, "accounts")["groups"] = []any{map[string]any{"name": group, "accounts": []any{account}}}
	})
	_, token := p.createToken(0, account)
	agent := p.startAgent(b.address, combine(withToken(t, token), func(config map[string]any) {
		config["logging"] = map[string]any{"level": "debug"}
		// A group rejects kinds that a member does not allow, before the API server sees them.
		section(config, "kubernetes")["accounts"].([]any)[0].(map[string]any)["kinds"] = []any{"deployment", "secret"}
	}), account)
	agent.awaitOutput("msg=attached account=" + account)

	config := readConfig(t, filepath.Join(b.dir, "fairlead-bridge.yml"))
	cli := func(tokenFile, stdin string, arguments ...string) (string, error) {
		command := exec.CommandContext(t.Context(), p.cli, append([]string{"--token-file", tokenFile,
			"--bridge", fmt.Sprint("http://", section(config, "admin")["address"])}, arguments...)...)
		command.Stdin = strings.NewReader(stdin)
		out, err := command.CombinedOutput()
		return string(out), err
	}
	kubectl := func(stdin string, arguments ...string) (string, error) {
		return cli(p.env.Bridges[0].AdminTokenFile, stdin, append([]string{"kubectl", account, "--"}, arguments...)...)
	}
	manifest := func(data string) string {
		return `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"db","namespace":"default"},"data":` + data + "}"
	}
	apply := []string{"apply", "-o", "json", "-f", "-"}
	if out, err := kubectl(manifest(`{"user":"YWRh"}`), apply...); err != nil {
		t.Fatalf("create the Secret: %v: %s", err, out)
	}

	encoded := base64.StdEncoding.EncodeToString([]byte(value))
	data := fmt.Sprintf(`{"password":%q,"user":"not base64!"}`, encoded)
	expectRedacted := func(caller, out string) {
		t.Helper()
		if strings.Contains(out, encoded) || !strings.Contains(out, "illegal base64 data") {
			t.Errorf("%s did not get the API server's message without the value: %s", caller, out)
		}
	}
	configMap := `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"first","namespace":"default"}}`
	out, _ := kubectl(manifest(data), apply...)
	expectRedacted("apply", out)
	out, _ = kubectl(configMap+manifest(data), apply...)
	expectRedacted("apply of two documents", out)
	out, _ = kubectl("", "-n", "default", "patch", "secrets.v1.", "db", "--patch", `{"data":`+data+"}")
	expectRedacted("patch", out)
	expectRedacted("the pipeline", p.runAsPipeline(config, &clouddriverv1.ExecuteRequest{Account: group,
		Arguments: apply, Stdin: []byte(manifest(data))}))

	created, err := b.admin.CreateToken(t.Context(), connect.NewRequest(&adminv1.CreateTokenRequest{Role: "viewer"}))
	must.NoError(t, err)
	viewer, responses := writeFile(t, t.TempDir(), "viewer", []byte(created.Msg.GetToken())), responseSet{}
	view := func(command string) string {
		t.Helper()
		out, err := cli(viewer, "", strings.Fields(command)...)
		if err != nil {
			t.Fatalf("fairlead %s: %v: %s", command, err, out)
		}
		responses["fairlead "+command] = []byte(out)
		return out
	}
	p.eventually(func() error {
		if out := view("operations -o json"); strings.Count(out, `"failed"`) != 4 {
			return fmt.Errorf("the history does not have 4 failed operations: %s", out)
		}
		return nil
	})
	if out := view("operations -o wide"); !strings.Contains(out, "Invalid") {
		t.Errorf("the history has no status reason: %s", out)
	}
	if out := view("group list -o json"); !strings.Contains(out, "refused") {
		t.Errorf("the group has no rejected change: %s", out)
	}
	view("receipt verify " + writeFile(t, t.TempDir(), "receipts.jsonl", []byte(view("receipt export"))))
	p.scanForLeaks(secretSet{"value of the rejected Secret": value}, b, []*process{b.process, agent}, responses)
}

// runAsPipeline sends a command to the plugin endpoint of the bridge with the given configuration, as Clouddriver does,
// and returns its standard error.
func (p *fixture) runAsPipeline(config map[string]any, command *clouddriverv1.ExecuteRequest) string {
	p.t.Helper()
	client := fakeplugin.NewClient(fmt.Sprint("http://", section(config, "plugin")["address"]),
		p.env.Bridges[0].PluginSecretFile)
	stream, err := client.Execute(must.Context(p.t, waitTimeout), connect.NewRequest(command))
	must.NoError(p.t, err)
	defer func() { _ = stream.Close() }()
	var stderr strings.Builder
	for stream.Receive() {
		stderr.Write(stream.Msg().GetStderr())
	}
	must.NoError(p.t, stream.Err())
	return stderr.String()
}
