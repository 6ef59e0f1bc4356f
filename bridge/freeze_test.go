package bridge_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// runKubectl runs a kubectl command as Clouddriver's plugin does.
func runKubectl(t *testing.T, b *bridgetest.Bridge, account, stdin string, arguments ...string) (stdout, stderr string,
	exit *clouddriverv1.Exit) {
	t.Helper()
	plugin := b.PluginClient()
	r := connect.NewRequest(&clouddriverv1.ExecuteRequest{Account: account, Arguments: arguments,
		Stdin: []byte(stdin), User: "ada"})
	stream, err := plugin.Execute(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stream.Close() }()
	for stream.Receive() {
		stdout += string(stream.Msg().GetStdout())
		stderr += string(stream.Msg().GetStderr())
		if e := stream.Msg().GetExit(); e != nil {
			exit = e
		}
	}
	if exit == nil {
		t.Fatal("no exit: ", stream.Err())
	}
	return stdout, stderr, exit
}

func TestFreeze_BlocksChangesOnAllBridgesAndAfterRestart(t *testing.T) {
	t.Parallel()
	const pod = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"x"}}`
	d := storetest.Migrated(t)
	cfg, other := bridgetest.NewConfig(t, d.DSN), bridgetest.NewConfig(t, d.DSN)
	other.Name, other.KeyFile = "second", cfg.KeyFile
	first, second := bridgetest.Run(t, cfg), bridgetest.Run(t, other)
	first.WaitForReady()
	second.WaitForReady()
	agent := connectDynamicAgent(t, second, "agent-1", "")
	agent.SucceedOperations(pod)
	agent.accept(&linkv1.Assign{Account: "prod-eu"})
	apply := func(b *bridgetest.Bridge) (stderr string, exit *clouddriverv1.Exit) {
		t.Helper()
		_, stderr, exit = runKubectl(t, b, "prod-eu", pod, "apply", "-o", "json", "-f", "-")
		return stderr, exit
	}
	second.WaitFor("the account can be changed", func() bool {
		_, exit := apply(second)
		return exit.GetCode() == 0
	})
	if code, body := first.Post("/fairlead.admin.v1.AdminService/FreezeAccounts", `{"patterns":["prod-*"],"until":"`+
		time.Now().Add(time.Hour).Format(time.RFC3339)+`","reason":"database migration"}`); code != http.StatusOK {
		t.Fatal(code, body)
	}
	isRejected := func(b *bridgetest.Bridge) bool {
		t.Helper()
		stderr, exit := apply(b)
		if exit.GetKilled() {
			t.Fatal("Clouddriver would retry: ", stderr)
		}
		return exit.GetCode() == 1 && strings.HasPrefix(stderr, `error: account "prod-eu" is frozen until `) &&
			strings.HasSuffix(stderr, " by admin.tokenFile; this command was not started. Reason: database migration\n")
	}
	second.WaitFor("the other bridge rejects changes", func() bool { return isRejected(second) })
	stdout, stderr, exit := runKubectl(t, second, "prod-eu", "", "-o", "json", "get", "pod", "x")
	if exit.GetCode() != 0 || !strings.Contains(stdout, `"name":"x"`) {
		t.Errorf("a read: %s%s", stdout, stderr)
	}

	agent.disconnect() // Otherwise Stop would wait for the agent.
	if err := second.Stop(); err != nil {
		t.Fatal(err)
	}
	second = bridgetest.Run(t, other)
	second.WaitForReady()
	second.ConnectAgent(bridgetest.NewHello("agent-1", "prod-eu")).SucceedOperations(pod)
	if !isRejected(second) {
		t.Error("the restarted bridge did not reject the first change")
	}
	if code, body := second.Post("/fairlead.admin.v1.AdminService/UnfreezeAccounts",
		`{"patterns":["prod-*"]}`); code != http.StatusOK {
		t.Fatal(code, body)
	}
	if stderr, exit := apply(second); exit.GetCode() != 0 {
		t.Errorf("after the freeze: %s", stderr)
	}
}

func TestFreeze_BlocksGroupIfGroupOrMemberIsFrozen(t *testing.T) {
	t.Parallel()
	const pod = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"x"}}`
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "all", Accounts: []string{"prod-*"}}}
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	b.ConnectAgent(bridgetest.NewHello("agent-1", "prod-eu", "prod-us")).SucceedOperations(pod)
	apply := func() string {
		t.Helper()
		_, stderr, exit := runKubectl(t, b, "all", pod, "apply", "-o", "json", "-f", "-")
		if exit.GetCode() == 0 {
			return "changed"
		}
		return stderr
	}
	b.WaitFor("the group can be changed", func() bool { return apply() == "changed" })
	if _, body := b.Post("/fairlead.admin.v1.AdminService/ListGroups", "{}"); !strings.Contains(
		strings.ReplaceAll(body, " ", ""), `{"name":"all","waves":[{"accounts":["prod-eu","prod-us"]}]`) {
		t.Errorf("the group's members are not listed: %s", body)
	}
	for pattern, want := range map[string]string{
		"all":     `account "all" is frozen until `,
		"prod-us": "1 of 2 clusters rejected the change; nothing was changed",
	} {
		if code, body := b.Post("/fairlead.admin.v1.AdminService/FreezeAccounts", `{"patterns":["`+pattern+
			`"],"until":"`+time.Now().Add(time.Hour).Format(time.RFC3339)+`","reason":"x"}`); code != http.StatusOK {
			t.Fatal(code, body)
		}
		if _, body := b.Post("/fairlead.admin.v1.AdminService/ListFreezes", "{}"); !strings.Contains(body, `"accounts":1`) {
			t.Errorf("%s covers one account: %s", pattern, body)
		}
		if got := apply(); !strings.Contains(got, want) {
			t.Errorf("%s is frozen: %s, want %s", pattern, got, want)
		}
		if code, body := b.Post("/fairlead.admin.v1.AdminService/UnfreezeAccounts",
			`{"patterns":["`+pattern+`"]}`); code != http.StatusOK {
			t.Fatal(code, body)
		}
	}
}
