package session

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/versions"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// maxUnsupportedAgents limits the number of tracked unsupported agents. Each is kept for unsupportedAgentRetention
	// after its last connection attempt.
	maxUnsupportedAgents      = 1000
	unsupportedAgentRetention = time.Hour
)

// UnsupportedAgent is an agent that was rejected because it is too old.
type UnsupportedAgent struct {
	Agent      *linkv1.Agent
	RemoteAddr string
	LastSeen   time.Time
	Reason     string
}

// unsupportedAgents tracks the agents that were rejected as too old. Such agents never get a session, so this list is
// the only place where users can see them.
type unsupportedAgents struct {
	mu     sync.Mutex
	agents map[string]UnsupportedAgent
}

func newUnsupportedAgents() *unsupportedAgents {
	return &unsupportedAgents{agents: map[string]UnsupportedAgent{}}
}

// observeHello records the agent that sent hello if the agent is too old. It does not reject the agent; the session's
// state machine does that.
func (o *unsupportedAgents) observeHello(hello *linkv1.Hello, remote string, now time.Time) {
	agent, name := hello.GetAgent(), hello.GetAgent().GetName()
	if agent == nil {
		return
	}
	name = cmp.Or(name, agent.GetInstance())
	o.mu.Lock()
	defer o.mu.Unlock()
	if link.Capability(hello.GetCapability()) >= link.Oldest {
		delete(o.agents, name) // The agent was upgraded.
		return
	}
	if _, known := o.agents[name]; !known && len(o.agents) >= maxUnsupportedAgents {
		o.prune(now)
		if len(o.agents) >= maxUnsupportedAgents {
			return
		}
	}
	o.agents[name] = UnsupportedAgent{Agent: agent, RemoteAddr: remote, LastSeen: now, Reason: UpgradeReason(agent, "")}
}

// prune drops agents that have stopped connecting. The caller holds o.mu.
func (o *unsupportedAgents) prune(now time.Time) {
	maps.DeleteFunc(o.agents, func(_ string, a UnsupportedAgent) bool {
		return now.Sub(a.LastSeen) > unsupportedAgentRetention
	})
}

// UnsupportedAgents returns the agents that were rejected as too old within the last hour, sorted by name.
func (s *Service) UnsupportedAgents() []UnsupportedAgent {
	s.unsupportedAgents.mu.Lock()
	defer s.unsupportedAgents.mu.Unlock()
	s.unsupportedAgents.prune(time.Now())
	list := make([]UnsupportedAgent, 0, len(s.unsupportedAgents.agents))
	for _, a := range s.unsupportedAgents.agents {
		list = append(list, a)
	}
	slices.SortFunc(list, func(a, b UnsupportedAgent) int {
		return strings.Compare(a.Agent.GetName(), b.Agent.GetName())
	})
	return list
}

// UpgradeReason returns why an agent should be upgraded, or "" if it is up to date. The agent's version is compared
// with bridgeVersion only if both are semantic versions.
func UpgradeReason(agent *linkv1.Agent, bridgeVersion string) string {
	switch capability := agent.GetCapability(); UpgradeCode(agent, bridgeVersion) {
	case reasoncode.Unsupported:
		return fmt.Sprintf("not supported: the agent has capability level %d, and this bridge requires at least %d", capability,
			link.Oldest)
	case reasoncode.MissingFeatures:
		return fmt.Sprintf("supported without newer features: the agent has capability level %d, and this bridge has %d", capability,
			link.Current)
	case reasoncode.Outdated:
		return fmt.Sprintf("supported, but the agent (%s) is older than this bridge (%s)", agent.GetVersion(), bridgeVersion)
	}
	return ""
}

// UpgradeCode returns the code of UpgradeReason.
func UpgradeCode(agent *linkv1.Agent, bridgeVersion string) reasoncode.Code {
	switch capability := link.Capability(agent.GetCapability()); {
	case capability < link.Oldest:
		return reasoncode.Unsupported
	case capability < link.Current:
		return reasoncode.MissingFeatures
	case versions.IsOlder(agent.GetVersion(), bridgeVersion):
		return reasoncode.Outdated
	}
	return ""
}
