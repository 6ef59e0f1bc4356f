package console_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestFleetPage_ShowsMoveProgress(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f := newFixture(t)
	var configured []map[string]any
	for _, name := range []string{"moved", "back", "waiting", "blocked", "idle-1", "idle-2", "idle-3", "idle-4"} {
		configured = append(configured, map[string]any{"name": name})
	}
	plugin := f.RunFakePlugin(fakeplugin.Options{Configured: configured})
	for _, name := range []string{"moved", "back", "blocked"} {
		f.WaitFor("the replacement is allowed", func() bool {
			code, _ := f.Post("/fairlead.admin.v1.AdminService/AllowReplacement", `{"name":"`+name+`"}`)
			return code == http.StatusOK
		})
	}
	for _, name := range []string{"moved", "back", "waiting"} {
		f.ConnectWaitingAgent(name, bridgetest.MatchingAccount(name))
	}
	elsewhere := bridgetest.MatchingAccount("blocked")
	elsewhere.Cluster = []string{"uid:other"}
	f.ConnectWaitingAgent("blocked", elsewhere)

	b := f.startBrowser(f.adminToken())
	const progress = `document.querySelector("#move-progress").innerText`
	b.waitFor(progress + `.includes("2 of 8 moved")`)
	defer plugin.PauseReloads()()
	must.NoError(t, f.db.Open(t).BeginReturn(t.Context(), "back", store.CauseRemoval))
	for _, text := range []string{"1 of 8 moved", "1 waiting to be compared and moved: waiting",
		"blocked by cluster (1): blocked", "4 without an agent", "1 moving back to the built-in provider: back"} {
		b.waitFor(progress + `.includes("` + text + `")`)
	}
	b.saveScreenshots("fleet-moving")

	operator := f.logIn(f.adminToken())
	for _, path := range []string{"", "accounts", "accounts/waiting", "accounts/blocked", "accounts/back"} {
		_, page := operator.get("/console/" + path)
		for _, text := range []string{"account.handover", "resume", "finding fair", "pill fair", "pill bad",
			"Unrestricted", "freezes/new"} {
			if strings.Contains(page, text) {
				t.Errorf("the page %q contains %q", path, text)
			}
		}
		if path != "" {
			b.open("/console/" + path)
			b.saveScreenshots("moving-" + strings.ReplaceAll(path, "/", "-"))
		}
	}
}
