package agentversion

import (
	"strconv"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestUpgradeCode_ReportsMostSevereReason(t *testing.T) {
	for _, c := range []struct {
		capability link.Capability
		version    string
		want       reasoncode.Code
	}{
		{link.Oldest - 1, "v1.0.0", reasoncode.Unsupported},
		{link.Current, "v1.0.0", reasoncode.Outdated},
		{link.Current, "v1.1.0", ""},
		{link.Current + 1, "v1.2.0", ""},
	} {
		agent := &linkv1.Agent{Capability: uint32(c.capability), Version: c.version}
		code, reason := UpgradeCode(agent, "v1.1.0"), UpgradeReason(agent, "v1.1.0")
		if code != c.want || (reason == "") != (c.want == "") {
			t.Errorf("%v: got %q with the reason %q, want %q", agent, code, reason, c.want)
		}
	}
}

func TestUnsupportedAgents_AreLimited(t *testing.T) {
	agents := NewUnsupportedAgents()
	connect := func(name string, at time.Time) {
		hello := &linkv1.Hello{Capability: uint32(link.Oldest - 1), Agent: &linkv1.Agent{Name: name}}
		agents.ObserveHello(hello, "", at)
	}
	now := time.Now()
	for i := range maxUnsupportedAgents + 1 {
		connect(strconv.Itoa(i), now)
	}
	if got := len(agents.List()); got != maxUnsupportedAgents {
		t.Errorf("got %d agents, want %d", got, maxUnsupportedAgents)
	}

	connect("later", now.Add(unsupportedAgentRetention+time.Second))
	if got := agents.List(); len(got) != 1 || got[0].Agent.GetName() != "later" {
		t.Errorf("got %d agents, want only the agent that connected after the others expired", len(got))
	}
}
