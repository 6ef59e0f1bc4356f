package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	applyMigration     = "/fairlead.admin.v1.AdminService/ApplyMigration"
	allBuiltInAccounts = `{"scope": {"accounts": ["*"], "clouddriver": true}}`
)

// newMovedFixture starts a bridge on which "adopt" has moved the account prod to an agent.
func newMovedFixture(t *testing.T) (*armoryFixture, *fakeplugin.Plugin) {
	f, plugin := newHandoverFixture(t)
	f.ConnectWaitingAgent("own", matchingProd())
	f.awaitOutput("adopt", "prod ready")
	f.Post(applyMigration, allBuiltInAccounts)
	f.WaitFor("the agent has the account", f.isServedByAgent)
	return f, plugin
}

func TestRollback_NamesFreeze(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"adopt --rollback --yes", "account release prod --yes"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			f, _ := newMovedFixture(t)
			f.expectOutput(0, "freeze pro* --for 1h --reason audit")

			f.expectOutput(cmdutil.ExitFailed, command, `froze "pro*"`, "(audit)", "--approve freeze")
			if !f.isServedByAgent() {
				t.Fatal("the frozen account has returned")
			}
			f.expectOutput(0, command+" --approve freeze")
			f.expectOutput(0, "audit list", "approved freeze")
		})
	}
}

func TestRemoval_WarnsAboutFreeze(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"uninstall --accounts --yes", "account remove prod --yes"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			f, _ := newMovedFixture(t)
			f.expectOutput(0, "freeze pro* --for 1h --reason audit")

			f.expectOutput(0, command, `the freeze of "pro*" (audit) will not apply`)
			if f.isServedByAgent() {
				t.Error("the agent still serves the account")
			}
		})
	}
}

func TestRemoval_WarnsAboutInheritedLimits(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	declared := bridgetest.MatchingAccount("prod")
	declared.UnsetSettings = []string{"permissions"}
	declared.Inherited = &linkv1.Account{RequiredGroupMembership: []string{"ops"}}
	f.ConnectWaitingAgent("own", declared)
	f.awaitOutput("account list --state connected", "prod")

	f.expectOutput(0, "account remove prod --dry-run", "without its inherited permissions and namespaces")
}

func TestDeactivate_WarnsAboutFreeze(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	startAdoptedFleet(f, 2)
	f.expectOutput(0, "freeze own-0 --for 1h --reason audit")

	f.expectOutput(0, "account deactivate own-* --dry-run", `the freeze of "own-0" (audit) will not apply`)
	if out := f.expectOutput(0, "account deactivate own-1 --dry-run"); strings.Contains(out, "freeze") {
		t.Errorf("got a warning for another account: %s", out)
	}
}

// interruptRollback starts a rollback, and interrupts it when the list of accounts has each of the fields,
// except for those that start with "!".
func (f *armoryFixture) interruptRollback(t *testing.T, fields ...string) {
	t.Helper()
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		c := newRootCommand(newOptions(t))
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		c.SetArgs([]string{"--bridge=" + f.address, "--token-file=" + f.Config.Admin.TokenFile, "adopt", "--rollback",
			"--yes"})
		ended <- c.ExecuteContext(ctx)
	}()

	f.WaitFor(fmt.Sprint("the account has ", fields), func() bool {
		_, out := f.Post("/fairlead.admin.v1.AdminService/ListAccounts", "{}")
		compact := strings.Join(strings.Fields(out), "")
		return !slices.ContainsFunc(fields, func(field string) bool {
			field, isAbsent := strings.CutPrefix(field, "!")
			return strings.Contains(compact, field) == isAbsent
		})
	})
	interrupt()
	if err := <-ended; err == nil {
		t.Fatal("the rollback succeeded before the first poll")
	}
}

func TestRollback_LeavesAgentWaitingAfterInterruptedSwitch(t *testing.T) {
	t.Parallel()
	f, plugin := newMovedFixture(t)
	resumeReloads := plugin.PauseReloads()
	f.interruptRollback(t, `"state":"returning"`)

	resumeReloads()
	f.awaitOutput("account list --state waiting", "prod")
	f.awaitOutput("adopt", "prod ready")
	f.Post(applyMigration, allBuiltInAccounts)
	f.WaitFor("the agent has the account again", f.isServedByAgent)
}

func TestRollback_LeavesAgentWaitingAfterInterruptedPoll(t *testing.T) {
	t.Parallel()
	f, plugin := newMovedFixture(t)
	plugin.SetPollResult(clouddriverv1.Polls_RESULT_UNSPECIFIED)
	f.interruptRollback(t, `"state":"returning"`, `!"lastSeen"`)

	plugin.SetPollResult(clouddriverv1.Polls_RESULT_SUCCEEDED)
	f.awaitOutput("account list --state waiting", "prod")
	f.expectOutput(0, "adopt --rollback --yes", "prod moved back")
}

func TestRollback_NamesAccountThatAdoptHasNotMoved(t *testing.T) {
	t.Parallel()
	f, _ := newMovedFixture(t)
	f.ConnectWaitingAgent("other", bridgetest.MatchingAccount("other"))
	f.awaitOutput("account list --state connected", "other")

	f.expectOutput(0, "adopt --rollback --yes --accounts prod,other", "prod moved back",
		`"fairlead adopt" has not moved other`)
}

func TestRollback_WarnsAboutFailedPoll(t *testing.T) {
	t.Parallel()
	commands := []string{"adopt --rollback --yes", "account release prod --yes", "account remove prod --yes"}
	for _, command := range commands {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			f, plugin := newMovedFixture(t)
			plugin.SetPollResult(clouddriverv1.Polls_RESULT_FAILED)
			f.expectOutput(0, command, "first poll failed")
			f.awaitOutput("account show prod", "first poll failed")
		})
	}
}

func TestDeactivate_SucceedsAfterFirstPoll(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	plugin := startAdoptedFleet(f, 1)
	plugin.SetPollResult(clouddriverv1.Polls_RESULT_UNSPECIFIED)

	f.awaitOutput("account deactivate own-0 --wait 1s", "has not polled it yet")
	f.expectOutput(cmdutil.ExitFailed, "account deactivate own-0 --wait 1s")
	plugin.SetPollResult(clouddriverv1.Polls_RESULT_SUCCEEDED)
	f.expectOutput(0, "account deactivate own-0", "Clouddriver has polled the account.")
}

// startAdoptedFleet adopts count built-in accounts as dynamic accounts.
func startAdoptedFleet(f *armoryFixture, count int) *fakeplugin.Plugin {
	var accounts []map[string]any
	for n := range count {
		accounts = append(accounts, map[string]any{"name": fmt.Sprint("own-", n), "kubeconfigContents": testKubeconfig})
	}
	plugin := f.RunFakePlugin(fakeplugin.Options{Configured: accounts})
	f.connectAgent("eu")
	f.awaitOutput("adopt", fmt.Sprintf("%d ready", count))
	f.Post(applyMigration, allBuiltInAccounts)
	f.WaitFor("the agent has all accounts", func() bool { return len(f.ListAsFakePlugin().GetAccounts()) == count })
	return plugin
}

func TestRollback_SwitchesNextBatchBeforeFirstPolls(t *testing.T) {
	t.Parallel()
	f := newArmoryFixture(t)
	plugin := startAdoptedFleet(f, 16)
	plugin.SetPollResult(clouddriverv1.Polls_RESULT_UNSPECIFIED)

	result := make(chan string, 1)
	go func() {
		out, _ := f.run("adopt --rollback --yes")
		result <- out
	}()
	f.WaitFor("every batch has switched", func() bool { return !f.isServedByAgent() })
	if len(result) > 0 {
		t.Fatalf("the rollback ended before the first polls: %s", <-result)
	}

	plugin.SetPollResult(clouddriverv1.Polls_RESULT_SUCCEEDED)
	if out := <-result; !strings.Contains(out, "16 of 16 accounts moved back") {
		t.Errorf("got %s", out)
	}
}
