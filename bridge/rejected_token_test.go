package bridge_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestProblems_IncludeRecentlyRejectedToken(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	b.Token("prod")
	d.Exec(t, "UPDATE fairlead_token SET expires = 1, last_rejected = ?", time.Now().UnixMilli())

	b.WaitFor("the status reports the token", func() bool {
		_, body := b.Post("/fairlead.admin.v1.AdminService/GetStatus", "{}")
		return strings.Contains(body, "agents tried to enroll with expired tokens")
	})
}
