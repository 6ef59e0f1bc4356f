package link

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// factsExchange passes the facts of one account from an agent to a bridge.
type factsExchange struct {
	agent  *Agent
	bridge *Bridge
}

func newFactsExchange(t *testing.T) *factsExchange {
	t.Helper()
	agent, served := newAgentWithAccounts(t, 1, 0, 1)
	served[0].Account.Name = "prod"
	agent.SetAccounts(startTime, served, nil)
	exchange := &factsExchange{agent: agent}
	exchange.connect(t)
	return exchange
}

// connect starts a session with a new bridge.
func (e *factsExchange) connect(t *testing.T) {
	t.Helper()
	e.agent.Lost(startTime, "")
	e.agent.Connected(startTime)
	drainSessionFrames(e.agent)
	welcome := welcomeFrame(&linkv1.Welcome{})
	welcome.GetWelcome().Capability = uint32(Current)
	e.agent.ReceivedSession(startTime, welcome)

	e.bridge = newTestBridge(t, nil)
	acceptProd(e.bridge)
	drainBridgeActions(e.bridge)
}

// report checks that the bridge stores the facts that the agent has, and returns the permissions that were sent.
func (e *factsExchange) report(t *testing.T, permissions []string) (sent []string) {
	t.Helper()
	facts := &linkv1.Facts{Account: "prod", Access: &linkv1.AccessReport{Permissions: permissions}}
	want := proto.CloneOf(facts)
	e.agent.SetFacts(facts)
	frames, _ := drainSessionFrames(e.agent)
	for _, frame := range frames {
		if frame.GetFacts() != nil {
			sent = frame.GetFacts().GetAccess().GetPermissions()
			e.bridge.ReceivedSession(startTime, proto.CloneOf(frame))
		}
	}

	stored := actionsOfType[StoreFacts](drainBridgeActions(e.bridge))
	if len(stored) != 1 || !proto.Equal(stored[0].Facts, want) {
		t.Errorf("the bridge stores %v, want %v", stored, want)
	}
	if !proto.Equal(facts, want) {
		t.Errorf("sending changed the agent's facts to %v", facts)
	}
	return sent
}

func TestFacts_OmitRepeatedPermissions(t *testing.T) {
	usual, other := []string{"patch deployments.apps", "list pods"}, []string{"list pods"}
	oversized := []string{strings.Repeat("x", maxPermissionListBytes+1)}
	exchange := newFactsExchange(t)
	for _, step := range []struct {
		name              string
		permissions, want []string
	}{
		{"first list", usual, usual},
		{"same list", usual, nil},
		{"no list", nil, nil},
		{"same list after no list", usual, nil},
		{"oversized list", oversized, oversized},
		{"same oversized list", oversized, oversized},
		{"same list after an oversized list", usual, nil},
		{"other list", other, other},
		{"earlier list", usual, usual},
	} {
		if sent := exchange.report(t, step.permissions); !slices.Equal(sent, step.want) {
			t.Errorf("%s: sent %.80q, want %.80q", step.name, sent, step.want)
		}
	}

	exchange.connect(t)
	if sent := exchange.report(t, usual); !slices.Equal(sent, usual) {
		t.Errorf("a new session sent %q, want %q", sent, usual)
	}
}

func TestBridge_StoresNoPermissionsThatTheSessionNeverListed(t *testing.T) {
	bridge := newFactsExchange(t).bridge
	facts := &linkv1.Facts{Account: "prod", Access: &linkv1.AccessReport{SamePermissions: true}}
	bridge.ReceivedSession(startTime, &linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: facts}})

	stored := actionsOfType[StoreFacts](drainBridgeActions(bridge))
	if len(stored) != 1 || !proto.Equal(stored[0].Facts.GetAccess(), &linkv1.AccessReport{}) {
		t.Errorf("the bridge stores %v, want an empty access report", stored)
	}
}
