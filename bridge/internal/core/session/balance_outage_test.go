package session_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestBalancer_MovesNoAgentWhileHeartbeatsFail(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	here := newFixture(t, d, "here", cache.Options{})
	for i := range 7 {
		here.connect(fmt.Sprint("agent", i), fmt.Sprint("a", i)).awaitAttached(fmt.Sprint("a", i))
	}
	hasMoved := func() bool { return strings.Contains(here.log.String(), "moving agents") }

	outageAt := time.Now().Add(5 * time.Second) // The stored heartbeat must satisfy the constraint.
	d.Exec(t, fmt.Sprintf("ALTER TABLE fairlead_bridge ADD CONSTRAINT outage CHECK (name <> 'here' OR heartbeat < %d)",
		outageAt.UnixMilli()))
	here.waitFor("the outage begins", func() bool { return here.directory.CheckWritable(t.Context()) != nil })
	newFixture(t, d, "there", cache.Options{})
	here.waitFor("the other bridge is known", func() bool { return len(here.directory.OtherBridges()) == 1 })
	here.service.Rebalance(t.Context())
	if hasMoved() {
		t.Fatal("agents were moved during the outage")
	}

	d.Exec(t, "ALTER TABLE fairlead_bridge DROP CONSTRAINT outage")
	here.waitFor("agents are moved after the outage", hasMoved)
}
