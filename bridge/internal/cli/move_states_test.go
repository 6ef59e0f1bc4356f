package cli

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
)

// expectMovingAccount checks that prod has the state in every view, and that nothing warns about the account.
func (f *armoryFixture) expectMovingAccount(label, progress string) {
	f.t.Helper()
	state := strings.ToLower(label)
	f.awaitOutput("account show prod", "HEALTH "+label)
	outputs := f.expectOutput(0, "account show prod", "CONNECTION "+label, "ok "+state) +
		f.expectOutput(0, "account list --state "+state, "prod "+label+" "+label) +
		f.expectOutput(0, "status", "PROBLEMS none", label+" 1 (prod)", "0 of 1 moved", progress)
	for _, word := range []string{"frozen", "Paused", "account resume", "rejected"} {
		if strings.Contains(outputs, word) {
			f.t.Errorf("the output for a %s account contains %q:\n%s", state, word, outputs)
		}
	}

	_, metrics := f.Get("http://" + f.Config.Metrics.Address + "/metrics")
	for _, series := range []string{`fairlead_bridge_accounts{state="` + state + `"} 1`,
		`fairlead_bridge_accounts{state="paused"} 0`, `fairlead_bridge_accounts_unwell{why="refused"} 0`} {
		if !strings.Contains(metrics, series+"\n") {
			f.t.Errorf("the metrics of a %s account lack %s", state, series)
		}
	}
}

func TestMoveStates_AreNoProblem(t *testing.T) {
	t.Parallel()
	f, plugin := newHandoverFixture(t)
	f.ConnectWaitingAgent("own", matchingProd())
	f.expectOutput(0, "freeze prod --for 1h --reason sale")
	f.expectMovingAccount("Waiting", "1 waiting")
	f.awaitOutput("doctor --all", "the built-in provider still serves prod")
	f.expectOutput(0, "account list --state waiting -o json", `"health": "waiting"`, `"state": "waiting"`)

	f.expectOutput(0, "unfreeze prod")
	f.Post("/fairlead.admin.v1.AdminService/ApplyMigration", `{"scope": {"accounts": ["*"], "clouddriver": true}}`)
	f.awaitOutput("account show prod", "CONNECTION Connected")

	resume := plugin.PauseReloads()
	rolledBack := make(chan string, 1)
	go func() {
		out, _ := f.run("adopt --rollback --yes")
		rolledBack <- out
	}()
	f.expectMovingAccount("Returning", "1 moving back")
	f.expectOutput(cmdutil.ExitNotFound, "account resume *", "no paused or released account matches")
	f.expectOutput(cmdutil.ExitFailed, "account resync prod", "is moving back")
	resume()
	if out := <-rolledBack; !strings.Contains(out, "1 of 1 accounts moved back") {
		t.Fatal(out)
	}
	f.expectMovingAccount("Waiting", "1 waiting")
}

func TestMoveProgress_ShowsTeamOnlyItsAccounts(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	f.ReportAsFakePlugin([]string{`{"name":"prod","provider":"kubernetes"}`, `{"name":"prod-2","provider":"kubernetes"}`,
		`{"name":"other","provider":"kubernetes"}`})
	if out := f.expectOutput(0, "status"); strings.Contains(out, "moved") {
		t.Errorf("the status shows progress before any agent waits:\n%s", out)
	}

	f.ConnectWaitingAgent("own", bridgetest.MatchingAccount("prod"))
	f.awaitOutput("status", "0 of 3 moved")
	f.expectOutput(0, "status", "2 without an agent: other, prod-2", "run: fairlead agent join --account other")

	out := f.expectOutput(0, "status"+f.roleFlag("team-viewer"), "0 of 2 moved", "1 without an agent: prod-2")
	if strings.Contains(out, "other") {
		t.Errorf("a team sees another account:\n%s", out)
	}
}

func TestMoveProgress_NamesWhatBlockedThePlan(t *testing.T) {
	t.Parallel()
	f, _ := newHandoverFixture(t)
	elsewhere := matchingProd()
	elsewhere.Cluster = []string{"uid:other"} // Only a comparison finds this.
	f.ConnectWaitingAgent("own", elsewhere)
	f.awaitOutput("status", "1 waiting to be compared and moved")

	f.awaitOutput("adopt", "prod blocked")
	f.awaitOutput("status", "1 waiting, but blocked by cluster (1)")
}
