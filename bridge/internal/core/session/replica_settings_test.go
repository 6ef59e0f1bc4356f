package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// connectWithNamespaces connects an agent for the account "prod", and waits until its declaration is stored.
func (w *fixture) connectWithNamespaces(instance string, namespaces ...string) *fakeAgent {
	hello := helloFrame(instance, nil, "prod")
	hello.GetHello().GetAccounts()[0].Namespaces = namespaces
	a := w.openAuthenticated()
	a.mustSend(hello)
	a.awaitFrame("the verdict", func(f *linkv1.SessionDown) bool { return f.GetVerdict().GetAccepted() })
	go a.sendHeartbeats()
	return a
}

func (w *fixture) settingsFindingsInAMinute() []problem.Finding {
	return w.service.Settings.Findings(time.Now().Add(time.Minute))
}

func TestReplicaSettings_ReportsConflictUntilOtherAgentLeaves(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	here := newFixture(t, d, "here", cache.Options{})
	there := newFixture(t, d, "there", cache.Options{})
	original := here.connectWithNamespaces("original", "shop", "billing")

	there.connectWithNamespaces("replica", "billing", "shop")
	here.waitFor("the replica is known", func() bool {
		account, _ := here.registry.Get("prod")
		return account.DeclaringAgent == "agent-replica"
	})
	here.sleepThroughChecks()
	if got := here.settingsFindingsInAMinute(); got != nil {
		t.Fatalf("equal settings in another order: %v", got)
	}

	stray := there.connectWithNamespaces("stray", "test")
	here.waitFor("the conflict is found", func() bool { return here.settingsFindingsInAMinute() != nil })
	const want = "account prod: agents agent-original and agent-stray have different settings (namespaces)"
	if got := here.settingsFindingsInAMinute(); !strings.HasPrefix(got[0].Text, want) {
		t.Errorf("got %v, want %q", got, want)
	}
	if got := here.service.Settings.Findings(time.Now()); got != nil {
		t.Errorf("a rolling update would be reported: %v", got)
	}

	stray.disconnect()
	original.awaitFrame("the request to reconnect", func(f *linkv1.SessionDown) bool { return f.GetDrain() != nil })
	original.disconnect()
	here.connectWithNamespaces("original", "shop", "billing")
	for _, bridge := range []*fixture{here, there} {
		bridge.waitFor("the conflict has ended", func() bool { return bridge.settingsFindingsInAMinute() == nil })
	}
}
