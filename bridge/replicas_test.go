package bridge_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAssignment_ReachesNewAndRestartedReplicas(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	b.WaitFor("the accounts are loaded", func() bool { code, _ := b.Get("/v1/accounts"); return code == http.StatusOK })
	connectAgent := func(name string) *bridgetest.Agent {
		hello := bridgetest.NewHello(name)
		hello.Agent.Zone = "eu"
		return b.ConnectAgent(hello)
	}
	accept := func(a *bridgetest.Agent) {
		assignment := a.WaitForFrame("the account", func(f *linkv1.SessionDown) bool {
			return f.GetAssign().GetAccount() == "prod"
		}).GetAssign()
		if !strings.Contains(string(assignment.GetKubeconfig()), "s3cret-of-a-cluster") ||
			!strings.Contains(string(assignment.GetDefinition()), "shop") {
			t.Errorf("assigned definition: %s", assignment.GetDefinition())
		}
		a.Send(&linkv1.SessionUp{
			Frame: &linkv1.SessionUp_Accounts{
				Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: "prod",
					Dynamic: assignment.GetRevision()}}}}})
	}
	hasState := func(state string) func() bool {
		return func() bool {
			_, body := b.Get("/v1/accounts/prod")
			return strings.Contains(body, `"`+state+`"`)
		}
	}
	first := connectAgent("agent-1")
	if code, body := b.Do(http.MethodPut, "/v1/accounts/prod?activate=true",
		accountDefinition("prod", `,"zoneId":"eu","namespaces":["shop"]`)); code != http.StatusOK &&
		code != http.StatusAccepted {
		t.Fatal(code, body)
	}
	accept(first)
	b.WaitFor("the account is active", hasState("ACTIVE"))
	second := connectAgent("agent-2")
	accept(second)
	// The first agent restarts immediately, as a new process without accounts.
	first.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
	accept(connectAgent("agent-1"))
	if !hasState("ACTIVE")() {
		t.Error("the account did not stay active")
	}
}
