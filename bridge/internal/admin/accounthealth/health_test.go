package accounthealth_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestOf_SeparatesHealthFromConnection(t *testing.T) {
	freeze := &adminv1.Freeze{Pattern: "*"}
	for _, c := range []struct {
		account            *adminv1.Account
		health, connection string
	}{
		{&adminv1.Account{State: "connected"}, "Healthy", "Connected"},
		{&adminv1.Account{State: "connected", Problem: "401 Unauthorized"}, "Degraded", "Connected"},
		{&adminv1.Account{State: "connected", Freeze: freeze}, "Frozen", "Connected"},
		{&adminv1.Account{State: "connected", Problem: "forbidden", Freeze: freeze}, "Degraded", "Connected"},
		{&adminv1.Account{State: "stale", Problem: "forbidden", Freeze: freeze}, "Disconnected", "Disconnected"},
		{&adminv1.Account{State: "paused", Freeze: freeze}, "Paused", "Connected"},
		{&adminv1.Account{State: "paused", Problem: "forbidden"}, "Degraded", "Connected"},
		{&adminv1.Account{State: "paused", Problem: "the Armory Scale Agent serves it still"}, "Paused", "Connected"},
		{&adminv1.Account{State: "released"}, "Paused", "Released"},
		{&adminv1.Account{State: "refused", Problem: "another cluster"}, "Disconnected", "Rejected"},
		{&adminv1.Account{State: "refused", Health: "degraded", ProblemCode: "DeclarationRejected"}, "Waiting",
			"Waiting"},
		{&adminv1.Account{State: "refused", Health: "degraded", ProblemCode: "DeclarationRejected",
			DetailedState: "refused"}, "Degraded", "Rejected"},
		{&adminv1.Account{State: "paused", Health: "paused", DetailedState: "returning"}, "Returning", "Returning"},
		{&adminv1.Account{State: "inactive"}, "Paused", "Not assigned"},
		{&adminv1.Account{State: "activating"}, "Disconnected", "Connecting"},
		{&adminv1.Account{State: "failed", Problem: "no agent"}, "Disconnected", "Not assigned"},
		{&adminv1.Account{State: "delete_failed"}, "Degraded", "Removing"},
		{&adminv1.Account{State: "future", Health: "future"}, "Disconnected", "Disconnected"},
		{&adminv1.Account{State: "connected", Health: "degraded"}, "Degraded", "Connected"},
	} {
		health, connection := accounthealth.ForAccount(c.account).String(), accounthealth.ConnectionStatus(c.account)
		if health != c.health || connection != c.connection {
			t.Errorf("%v: got %s and %s, want %s and %s", c.account, health, connection, c.health, c.connection)
		}
	}
}
