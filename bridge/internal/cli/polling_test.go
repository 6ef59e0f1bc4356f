package cli

import (
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/viewsapi"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

// newPollingFixture starts a bridge in polling mode, with a fake Clouddriver that has the accounts own-1 and own-2.
func newPollingFixture(t *testing.T) *armoryFixture {
	t.Helper()
	d := storetest.Migrated(t)
	c := bridgetest.NewConfig(t, d.DSN)
	c.Cache.Mode = config.CacheModePolling
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	b.StartFakePlugin(map[string]any{"name": "own-1", "kubeconfigContents": testKubeconfig},
		map[string]any{"name": "own-2", "kubeconfigContents": testKubeconfig})
	f := &armoryFixture{b, t, d, b.URL}
	b.WaitFor("the accounts are known", func() bool { _, code := f.run("account dynamic"); return code == 0 })
	return f
}

func TestPollingMode_ExplainsWhatItLacks(t *testing.T) {
	t.Parallel()
	f := newPollingFixture(t)
	agent := f.ConnectAgent(bridgetest.NewHello("agent-1", "prod"))
	agent.WaitForFrame("the attach", func(frame *linkv1.SessionDown) bool { return frame.GetAttached() != nil })
	go agent.HandleFrames(func(*linkv1.SessionDown) *linkv1.SessionUp { return nil })
	f.waitForOutput("account list", "prod Healthy Connected")

	f.ConnectFakePlugin()
	if out := f.expectOutput(0, "status", "CACHE MODE polling", "no applications, search or resync",
		"PROBLEMS none"); strings.Contains(out, "CACHE WRITES") {
		t.Errorf("the status counts cache writes:\n%s", out)
	}
	f.expectOutput(0, "account list", "polling")
	f.expectOutput(0, "account list -o json", `"polling": true`)
	if out := f.expectOutput(0, "account show prod", "CACHE MODE polling"); strings.Contains(out, "KINDS") {
		t.Errorf("the account has kinds:\n%s", out)
	}
	for _, args := range []string{"application list", "application list --unhealthy -o json", "application show shop",
		"search nginx", "account resync prod"} {
		f.expectOutput(cmdutil.ExitFailed, args, "not available in polling mode", `cache.mode to "sql"`)
	}

	// Reflection also finds the procedures that are added later.
	service := reflect.TypeFor[adminv1connect.AdminServiceHandler]()
	for method := range reflect.TypeFor[*viewsapi.ApplicationsHandler]().Methods() {
		if _, isProcedure := service.MethodByName(method.Name); !isProcedure {
			continue
		}
		_, body := f.Post("/"+adminv1connect.AdminServiceName+"/"+method.Name, "{}")
		if !strings.Contains(body, `"failed_precondition"`) || !strings.Contains(body, "polling mode") {
			t.Errorf("%s returned %s", method.Name, body)
		}
	}
	for _, path := range []string{"/agents/kubernetes/accounts/prod", "/armory/agents"} {
		if code, body := f.Get(path); code != http.StatusOK || !strings.Contains(body, "prod") {
			t.Errorf("GET %s: %d %s", path, code, body)
		}
	}

	f.expectOutput(0, "account pause prod")
	f.expectOutput(0, "account list", "prod Paused")
	f.expectOutput(0, "account resume prod")
	f.expectOutput(0, "account release prod --yes", "Released account prod. To undo")
}

func TestPollingMode_AdoptWaitsForAPIServerInsteadOfCache(t *testing.T) {
	t.Parallel()
	f := newPollingFixture(t)
	agent := f.connectAgent("eu")
	const apply = "adopt --apply --wave 100% --soak 0s --wait "
	f.expectOutput(cmdutil.ExitFailed, apply+"0s", "2 of 2 accounts are not usable")
	f.waitForOutput(apply+"0s",
		"own-1 is connected, but its agent has not reached the API server yet own-2 is connected")

	for _, name := range []string{"own-1", "own-2"} {
		agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{
			Facts: &linkv1.Facts{Account: name, ServerVersion: "v1.34.2"}}})
	}
	f.expectOutput(0, apply+"1m", "2 accounts already moved and usable")
	f.expectOutput(0, "adopt --rollback --yes", "2 of 2 accounts moved back")
}

func TestPollingMode_MigratesFromArmory(t *testing.T) {
	t.Parallel()
	f := newPollingFixture(t)
	for _, table := range testenv.KubesvcTables() {
		f.db.Exec(t, table)
	}
	must.NoError(t, testenv.AddKubesvc(t.Context(), f.db.SQL, testenv.KubesvcAccount{Name: "team-a", Zone: "eu",
		Status: "ACTIVE", Agent: "old-1", Kubeconfig: testKubeconfig}))
	f.connectAgent("eu")

	// Any query of this table fails.
	f.db.Exec(t, "CREATE TABLE cats_v1_applications (unexpected INT)")
	f.expectOutput(0, "migrate armory --plan --old-plugin-off", "1 ready")
	f.db.Exec(t, "DROP TABLE cats_v1_applications")

	f.expectOutput(0, "migrate armory --apply --accounts team-a --old-plugin-off", "1 usable")
	f.expectOutput(0, "migrate armory --rollback --wave 1 --yes", "1 of 1 accounts rolled back")
}

// waitForOutput repeats a command until its output contains want. Runs of white space count as one space.
func (f *armoryFixture) waitForOutput(args, want string) {
	f.t.Helper()
	f.WaitFor("fairlead "+args+" prints "+want, func() bool {
		out, _ := f.run(args)
		return strings.Contains(strings.Join(strings.Fields(out), " "), want)
	})
}
