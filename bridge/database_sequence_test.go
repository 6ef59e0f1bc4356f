package bridge_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestRevocation_ReachesRestartedBridgeAfterSequenceReset(t *testing.T) {
	t.Parallel()
	d := storetest.StartPostgres(t).NewMigratedDatabase(t)
	stopped := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	stopped.WaitForReady()
	var token adminv1.CreateTokenResponse
	callAdmin(t, stopped, "CreateToken", `{"accounts":["prod"]}`, &token)
	must.NoError(t, stopped.Stop())
	// Logical replication has copied a long log without its sequence.
	d.Exec(t, "UPDATE fairlead_change SET id = id + 100000, created = created - 120000")

	start := func(name string) *bridgetest.Bridge {
		c := bridgetest.NewConfig(t, d.DSN)
		c.Name = name
		c.KeyFile = stopped.Config.KeyFile
		b := bridgetest.Run(t, c)
		b.WaitForReady()
		return b
	}
	serving, other := start("serving"), start("other")
	hasSession := func() bool {
		_, body := serving.Post("/fairlead.admin.v1.AdminService/GetStatus", "{}")
		return strings.Contains(body, `"sessions"`)
	}
	serving.ConnectAgentWithToken(token.GetToken(), bridgetest.NewHello("agent", "prod"))
	serving.WaitFor("the agent is connected", hasSession)

	callAdmin(t, other, "RevokeToken", fmt.Sprintf(`{"id":%q}`, token.GetId()), &adminv1.RevokeTokenResponse{})
	serving.WaitFor("the agent is disconnected", func() bool { return !hasSession() })
}
