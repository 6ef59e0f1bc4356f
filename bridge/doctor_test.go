package bridge_test

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDiagnose_ReportsDisconnectedAccount(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	isReported := func() bool {
		_, findings := b.Post("/fairlead.admin.v1.AdminService/Diagnose", "{}")
		return strings.Contains(findings, "no agent is connected for prod")
	}
	agent := b.ConnectAgent(bridgetest.NewHello("agent-1", "prod"))
	agent.WaitForFrame("the attach", func(f *linkv1.SessionDown) bool { return f.GetAttached() != nil })
	b.WaitFor("the connected account is not reported", func() bool { return !isReported() })
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
	b.WaitFor("the account is reported", isReported)
}
