package sso

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/testenv"
)

func TestTeamViewer_SeesTheAccountsOfItsDexGroups(t *testing.T) {
	f := newFixture(t, "secret", time.Hour)
	b, fairlead := f.startBrowser(t), cli{t, testenv.Program(t, testenv.CLIProgram), t.TempDir()}
	expectOnlyOwnTeam := func(text string) {
		t.Helper()
		if !strings.Contains(text, "demo-payments") || strings.Contains(text, "billing") {
			t.Errorf("want demo-payments and not demo-billing in %s", text)
		}
	}
	b.do(chromedp.Navigate(f.url+"/console/accounts"), chromedp.Click(chromedp.ID("sso")))
	b.logInToDex("viewer")
	b.waitForText("demo-payments", "demo-billing")
	b.do(chromedp.Click(chromedp.CSS(".who button")), chromedp.WaitVisible(chromedp.ID("sso")),
		chromedp.Navigate(f.url+"/console/accounts"), chromedp.Click(chromedp.ID("sso")))
	b.logInToDex("team-viewer")
	b.expectRole("team-viewer")
	b.waitForText("demo-payments")
	expectOnlyOwnTeam(b.text())

	login := fairlead.start("login", f.url, "--ca-file", f.caFile)
	b.do(chromedp.Navigate(login.await(`(http://localhost\S+)\n`)))
	b.logInToDex("team-viewer")
	login.expect(true, "with the team-viewer role")
	for _, line := range []string{"whoami", "account list", "agent list"} {
		command := fairlead.start(strings.Fields(line)...)
		command.expect(true)
		expectOnlyOwnTeam(command.output.String())
	}
	fairlead.start("account", "show", "demo-billing").expect(false, "not found")
	fairlead.start("doctor").expect(false, "requires a role that sees all accounts")
}
