package accounthealth_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestOf_SeparatesHealthFromConnection(t *testing.T) {
	for _, c := range []struct {
		account            *adminv1.Account
		health, connection string
	}{
		{&adminv1.Account{State: "connected", Health: "healthy"}, "Healthy", "Connected"},
		{&adminv1.Account{State: "connected", Health: "degraded"}, "Degraded", "Connected"},
		{&adminv1.Account{State: "stale", Health: "disconnected"}, "Disconnected", "Disconnected"},
		{&adminv1.Account{State: "paused", Health: "paused"}, "Paused", "Connected"},
		{&adminv1.Account{State: "released", Health: "paused"}, "Paused", "Released"},
		{&adminv1.Account{State: "refused", Health: "degraded"}, "Degraded", "Rejected"},
		{&adminv1.Account{State: "waiting", Health: "waiting"}, "Waiting", "Waiting"},
		{&adminv1.Account{State: "returning", Health: "returning"}, "Returning", "Returning"},
		{&adminv1.Account{State: "inactive", Health: "paused"}, "Paused", "Not assigned"},
		{&adminv1.Account{State: "activating", Health: "disconnected"}, "Disconnected", "Connecting"},
		{&adminv1.Account{State: "delete_failed", Health: "degraded"}, "Degraded", "Removing"},
		{&adminv1.Account{State: "future", Health: "future"}, "Degraded", "Disconnected"},
	} {
		health, connection := accounthealth.ForAccount(c.account).String(), accounthealth.ConnectionStatus(c.account)
		if health != c.health || connection != c.connection {
			t.Errorf("%v: got %s and %s, want %s and %s", c.account, health, connection, c.health, c.connection)
		}
	}
}
