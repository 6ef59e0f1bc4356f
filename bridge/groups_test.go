package bridge_test

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const listGroupsPath = "/fairlead.admin.v1.AdminService/ListGroups"

func TestGroups_SelectMembersByZoneAndLabelsWhileDisconnected(t *testing.T) {
	t.Parallel()
	cfg := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "eu-prod", Accounts: []string{"*"},
		Zones:  []string{"eu"},
		Labels: map[string]string{"env": "prod"}}}
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	members := func() string {
		_, body := b.Post(listGroupsPath, "{}")
		return strings.ReplaceAll(body, " ", "")
	}
	for _, c := range []struct{ account, zone, env string }{{"a", "eu", "prod"}, {"b", "us", "prod"},
		{"c", "eu", "test"}} {
		hello := bridgetest.NewHello("agent-"+c.account, c.account)
		hello.Agent.Zone = c.zone
		hello.Accounts[0].Labels = map[string]string{"env": c.env}
		b.ConnectAgent(hello)
		b.WaitFor(c.account+" is known", func() bool {
			_, body := b.Post("/fairlead.admin.v1.AdminService/GetAccount", `{"name":"`+c.account+`"}`)
			return strings.Contains(body, `"agent-`+c.account)
		})
	}
	const want = `"waves":[{"accounts":["a"]}]`
	if body := members(); !strings.Contains(body, want) {
		t.Errorf("%s, want %s", body, want)
	}
	// The agents ignore the drain, so this also shows that a bridge stops after its drain timeout.
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	b = bridgetest.Run(t, cfg)
	b.WaitForReady()
	if body := members(); !strings.Contains(body, want) {
		t.Errorf("without agents %s, want %s", body, want)
	}
}

func TestSetGroup_ChecksPermissionsAndReachesAllBridges(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	cfg, other := bridgetest.NewConfig(t, d.DSN), bridgetest.NewConfig(t, d.DSN)
	other.Name, other.KeyFile = "second", cfg.KeyFile
	first, second := bridgetest.Run(t, cfg), bridgetest.Run(t, other)
	first.WaitForReady()
	second.WaitForReady()
	first.ConnectAgent(bridgetest.NewHello("agent", "shop-eu-1", "bank-1"))
	const service = "/fairlead.admin.v1.AdminService/"
	_, body := first.Post(service+"CreateToken", `{"role":"account-manager","accounts":["shop-*"]}`)
	var created struct{ Token string }
	if err := json.Unmarshal([]byte(body), &created); err != nil || created.Token == "" {
		t.Fatal(body, err)
	}
	manager := first.WithToken(created.Token)
	set := func(accounts string) (int, string) {
		return manager.Post(service+"SetGroup", `{"definition":"{\"name\":\"shop-all\",\"accounts\":[\"`+accounts+
			`\"]}"}`)
	}
	if code, body := set("*"); code != http.StatusForbidden {
		t.Errorf("with accounts of others: %d %s", code, body)
	}
	if code, body := set("shop-*"); code != http.StatusOK {
		t.Fatal(code, body)
	}
	second.WaitFor("the other bridge has the group", func() bool {
		_, body := second.Post(listGroupsPath, "{}")
		return strings.Contains(strings.ReplaceAll(body, " ", ""), `"waves":[{"accounts":["shop-eu-1"],"soakMs":60000}]`)
	})
	if code, body := manager.Post(service+"DeleteGroup", `{"name":"shop-all"}`); code != http.StatusOK {
		t.Fatal(code, body)
	}
	if _, body := first.Post(listGroupsPath, "{}"); strings.Contains(body, "shop-all") {
		t.Error(body)
	}
}

func TestGroupCommand_ResumesAfterInterruption(t *testing.T) {
	t.Parallel()
	invariant.AtMostOnce(t)
	const web = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","generation":1},` +
		`"spec":{"replicas":1}}`
	d := storetest.Migrated(t)
	cfg := bridgetest.NewConfig(t, d.DSN)
	cfg.Accounts.Groups = []groupspec.Spec{{Name: "shops", Accounts: []string{"shop-*"},
		Waves: []config.Wave{{Accounts: 1}}, ReadinessTimeout: time.Hour, MaxFailures: 1}}
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	// The rollout stays in the first wave until the test makes the Deployment ready.
	var ready, reportedReady atomic.Bool
	var applied atomic.Int32
	for _, name := range []string{"shop-1", "shop-2"} {
		agent := b.ConnectAgent(bridgetest.NewHello("agent-"+name, name))
		agent.HandleOperations(func(start *linkv1.Start) (string, *linkv1.Failure) {
			if start.GetOperation().GetGet() != nil && ready.Load() {
				reportedReady.Store(true)
				return strings.TrimSuffix(web, "}") + `,"status":{"observedGeneration":1,"replicas":1,` +
					`"updatedReplicas":1,"readyReplicas":1,"availableReplicas":1}}`, nil
			}
			if start.GetOperation().GetApply() != nil && applied.Add(1) > 1 && !reportedReady.Load() {
				t.Error("the change was applied again before the first wave was ready")
			}
			return web, nil
		})
	}
	// An account joins the group before it is connected, and a dry run does not wait for an account that was never
	// connected.
	b.WaitFor("both accounts are connected", func() bool {
		_, body := b.Post("/fairlead.admin.v1.AdminService/ListAccounts", "{}")
		return bridgetest.CountConnected(body) == 2
	})
	b.WaitFor("both accounts are in the group", func() bool {
		_, body := b.Post(listGroupsPath, "{}")
		return strings.Contains(body, "shop-1") && strings.Contains(body, "shop-2")
	})
	plugin := b.PluginClient()
	execute := func(ctx context.Context, resume string) *connect.ServerStreamForClient[clouddriverv1.ExecuteResponse] {
		t.Helper()
		r := connect.NewRequest(&clouddriverv1.ExecuteRequest{Account: "shops", Stdin: []byte(web), Resume: resume,
			Arguments: []string{"apply", "-o", "json", "-f", "-"}})
		stream, err := plugin.Execute(ctx, r)
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	ctx, interrupt := context.WithCancel(t.Context())
	first, resume := execute(ctx, ""), ""
	for resume == "" && first.Receive() {
		resume = first.Msg().GetResume()
	}
	b.WaitFor("the first wave has the change",
		func() bool { return d.CountRows(t, "fairlead_group_change", "plan LIKE ?", `%"progressing"%`) == 1 })
	interrupt()
	_ = first.Close()
	resumed, output, code := execute(must.Context(t, time.Minute), resume), "", int32(-1)
	for resumed.Receive() {
		if resumed.Msg().GetResume() != "" { // The second call now owns the change.
			ready.Store(true)
		}
		output += string(resumed.Msg().GetStdout())
		if exit := resumed.Msg().GetExit(); exit != nil {
			code = exit.GetCode()
		}
	}
	if output != web || code != 0 || resumed.Err() != nil {
		t.Errorf("exit %d, %v: %s", code, resumed.Err(), output)
	}
	if n := d.CountRows(t, "fairlead_group_change", "state = 'complete' AND waves = 2"); n != 1 {
		t.Errorf("%d changes ended", n)
	}
	b.WaitFor("the history has each account's part", func() bool {
		return d.CountRows(t, "fairlead_operation", "verb = 'apply' AND outcome = 'succeeded'") == 2
	})
	if n := d.CountRows(t, "fairlead_operation", "verb = 'apply'"); n != 2 || applied.Load() != 2 {
		t.Errorf("%d parts were recorded and %d were applied, want 2", n, applied.Load())
	}
}
