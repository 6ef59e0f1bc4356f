package bridge_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestADynamicAccountIsGivenToANewReplicaAndStaysWhenItsAgentStartsAnew(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Start(t).NewDatabase(t).DSN))
	b.WaitForReady()
	b.WaitFor("the accounts are loaded", func() bool { code, _ := b.Get("/v1/accounts"); return code == http.StatusOK })
	come := func(name string) *bridgetest.Agent {
		hello := bridgetest.Hello(name)
		hello.Agent.Zone = "eu"
		return b.ConnectAgent(hello)
	}
	declares := func(a *bridgetest.Agent) {
		given := a.WaitForFrame("the account", func(f *linkv1.SessionDown) bool {
			return f.GetAssign().GetAccount() == "prod"
		}).GetAssign()
		if !strings.Contains(string(given.GetKubeconfig()), "s3cret-of-a-cluster") ||
			!strings.Contains(string(given.GetDefinition()), "shop") {
			t.Errorf("assigned definition: %s", given.GetDefinition())
		}
		a.Send(&linkv1.SessionUp{
			Frame: &linkv1.SessionUp_Accounts{
				Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: "prod", Dynamic: given.GetRevision()}}}}})
	}
	is := func(state string) func() bool {
		return func() bool {
			_, said := b.Get("/v1/accounts/prod")
			return strings.Contains(said, `"`+state+`"`)
		}
	}
	first := come("agent-1")
	if code, said := b.Do(http.MethodPut, "/v1/accounts/prod?activate=true",
		definition("prod", `,"zoneId":"eu","namespaces":["shop"]`)); code != http.StatusOK &&
		code != http.StatusAccepted {
		t.Fatal(code, said)
	}
	declares(first)
	b.WaitFor("the account is active", is("ACTIVE"))
	second := come("agent-2")
	declares(second)
	// The first one ends, and starts anew at once: another process, which has nothing.
	first.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
	declares(come("agent-1"))
	if !is("ACTIVE")() {
		t.Error("the account did not stay active")
	}
}
