package bridge_test

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

// createArmoryAccounts creates the part of the Armory Scale Agent's tables that a bridge reads, with the accounts
// active.
func createArmoryAccounts(t *testing.T, d *storetest.DB, accounts ...string) {
	t.Helper()
	d.Exec(t, `CREATE TABLE kubesvc_accounts (name varchar(255) NOT NULL, status varchar(64), PRIMARY KEY (name))`)
	for _, name := range accounts {
		d.Exec(t, `INSERT INTO kubesvc_accounts VALUES ('`+name+`', 'ACTIVE')`)
	}
}

// waitForAttach waits for the next attach of an account.
func waitForAttach(agent *bridgetest.Agent, account string) {
	agent.WaitForFrame("the attach of "+account, func(f *linkv1.SessionDown) bool {
		return f.GetAttached().GetAccount() == account
	})
}

func TestArmory_AccountsStayPausedWhileArmoryServesThem(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	createArmoryAccounts(t, d, "moved-a", "moved-b", "moved-c")
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	agent := b.ConnectAgent(bridgetest.NewHello("agent-1", "new", "moved-a", "moved-b", "moved-c"))
	detachReasons := map[string]string{}
	agent.WaitForFrame("the detach of three accounts", func(f *linkv1.SessionDown) bool {
		if a := f.GetAttached().GetAccount(); a != "" && a != "new" {
			t.Errorf("account %s is cached while the Armory Scale Agent serves it", a)
		}
		if w := f.GetDetached(); w != nil {
			detachReasons[w.GetAccount()] = w.GetReason()
		}
		return len(detachReasons) == 3
	})
	if text := detachReasons["moved-a"]; !strings.Contains(text, "the Armory Scale Agent still serves the account") {
		t.Errorf("got detach reason %q", text)
	}
	var response string
	// The agent is notified before the API shows the pause, and before the bridge has stored the session.
	b.WaitFor("the account is shown as connected and paused", func() bool {
		_, response = b.Post("/fairlead.admin.v1.AdminService/GetAccount", `{"name":"moved-a"}`)
		return strings.Contains(response, `"state":"paused"`)
	})
	for _, want := range []string{"beside-armory", "avoid duplicate resources", "disable the Armory plugin",
		"fairlead account resume moved-a"} {
		if !strings.Contains(response, want) {
			t.Errorf("%q is not in %s", want, response)
		}
	}
	if code, body := b.Post("/fairlead.admin.v1.AdminService/ResumeAccount", `{"name":"moved-a"}`); code != 200 {
		t.Fatal(code, body)
	}
	waitForAttach(agent, "moved-a")
	d.Exec(t, `UPDATE kubesvc_accounts SET status = 'INACTIVE' WHERE name = 'moved-b'`)
	waitForAttach(agent, "moved-b")
	if n := d.CountRows(t, "fairlead_pause", "account = 'moved-c'"); n != 1 {
		t.Error("an account that Armory still serves is not paused")
	}
	b.StartFakePlugin() // The plugin connects only after the Armory plugin is disabled.
	waitForAttach(agent, "moved-c")
	if n := d.CountRows(t, "fairlead_pause", "TRUE"); n != 0 {
		t.Errorf("%d accounts are still paused", n)
	}
}

func TestArmory_ManualPauseAndResumeTakePrecedence(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	createArmoryAccounts(t, d, "taken", "stopped")
	cfg := bridgetest.NewConfig(t, d.DSN)
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	hello := bridgetest.NewHello("agent-1", "taken", "stopped")
	first := b.ConnectAgent(hello)
	first.WaitForFrame("the detach", func(f *linkv1.SessionDown) bool { return f.GetDetached().GetAccount() == "taken" })
	for _, call := range []string{`ResumeAccount {"name":"taken"}`, `PauseAccount {"name":"stopped"}`} {
		method, request, _ := strings.Cut(call, " ")
		if code, body := b.Post("/fairlead.admin.v1.AdminService/"+method, request); code != 200 {
			t.Fatal(code, body)
		}
	}
	waitForAttach(first, "taken")
	first.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	restartConfig := bridgetest.NewConfig(t, d.DSN)
	restartConfig.KeyFile = cfg.KeyFile
	b = bridgetest.Run(t, restartConfig)
	b.WaitForReady()
	b.StartFakePlugin()
	second := b.ConnectAgent(bridgetest.NewHello("agent-2", "taken", "stopped"))
	waitForAttach(second, "taken")
	if n := d.CountRows(t, "fairlead_pause", "account = 'stopped' AND why = ''"); n != 1 {
		t.Error("stopping the Armory Scale Agent ended a manual pause")
	}
}

// Migrations are tested with their command in internal/cli. This test covers only the automatic resume.
func TestArmory_PreparedAccountsResumeAfterArmoryStops(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	for _, table := range testenv.KubesvcTables() {
		d.Exec(t, table)
	}
	if err := testenv.AddKubesvc(t.Context(), d.SQL, testenv.KubesvcAccount{Name: "given", Status: "ACTIVE",
		Agent: "old", Kubeconfig: inlineKubeconfig}); err != nil {
		t.Fatal(err)
	}
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	agent := connectDynamicAgent(t, b, "agent-1", "")
	apply := func(extraFields string) string {
		t.Helper()
		code, body := b.Post("/fairlead.admin.v1.AdminService/ApplyMigration", `{"scope":{"accounts":["given"]`+extraFields+`}}`)
		if code != 200 {
			t.Fatal(code, body)
		}
		return body
	}
	b.WaitFor("the migration reports that the Armory Scale Agent is running", func() bool {
		return strings.Contains(apply(""), "plugin is still running")
	})
	agent.accept(agent.migrate(b, `{"accounts":["given"],"prepare":true}`))
	agent.WaitForFrame("the detach", func(f *linkv1.SessionDown) bool {
		return strings.Contains(f.GetDetached().GetReason(), "the Armory Scale Agent still serves the account")
	})
	b.StartFakePlugin()
	waitForAttach(agent.Agent, "given")
	if n := d.CountRows(t, "fairlead_wave_account", "account = 'given' AND NOT prepared"); n != 1 {
		t.Error("the migration still lists the account as prepared")
	}
	if text := apply(""); strings.Contains(text, "plugin is still running") {
		t.Errorf("a wave after the Armory Scale Agent: %s", text)
	}
}

// migrate applies a migration of one account, passes its handover checks, and returns its assignment.
func (a dynamicAgent) migrate(b *bridgetest.Bridge, scope string) *linkv1.Assign {
	a.t.Helper()
	done := make(chan struct{})
	defer func() { <-done }()
	go func() {
		defer close(done)
		if code, body := b.Post("/fairlead.admin.v1.AdminService/ApplyMigration", `{"scope":`+scope+`}`); code != 200 {
			a.t.Error(code, body)
		}
	}()
	return a.WaitForFrame("the assignment", func(f *linkv1.SessionDown) bool {
		if check := f.GetHandoverCheck(); check != nil {
			a.Send(bridgetest.PassHandoverCheck(check, bridgetest.MatchingAccount(check.GetAccount())))
		}
		return f.GetAssign() != nil
	}).GetAssign()
}
