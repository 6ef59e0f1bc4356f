package agentversion

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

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

// UnsupportedAgents tracks the agents that were rejected as too old. Such agents never get a session, so this list is
// the only place where users can see them.
type UnsupportedAgents struct {
	mu     sync.Mutex
	agents map[string]UnsupportedAgent
}

// NewUnsupportedAgents returns an empty list.
func NewUnsupportedAgents() *UnsupportedAgents {
	return &UnsupportedAgents{agents: map[string]UnsupportedAgent{}}
}

// ObserveHello records the agent that sent hello if the agent is too old. It does not reject the agent; the session's
// state machine does that.
func (o *UnsupportedAgents) ObserveHello(hello *linkv1.Hello, remote string, now time.Time) {
	agent, name := hello.GetAgent(), hello.GetAgent().GetName()
	if agent == nil {
		return
	}
	name = cmp.Or(name, agent.GetInstance())
	o.mu.Lock()
	defer o.mu.Unlock()
	if link.CheckAgent(agent.GetVersion(), link.Capability(hello.GetCapability()), link.Oldest) == nil {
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
func (o *UnsupportedAgents) prune(now time.Time) {
	maps.DeleteFunc(o.agents, func(_ string, a UnsupportedAgent) bool {
		return now.Sub(a.LastSeen) > unsupportedAgentRetention
	})
}

// List returns the agents that were rejected as too old within the last hour, sorted by name.
func (o *UnsupportedAgents) List() []UnsupportedAgent {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.prune(time.Now())
	list := make([]UnsupportedAgent, 0, len(o.agents))
	for _, a := range o.agents {
		list = append(list, a)
	}
	slices.SortFunc(list, func(a, b UnsupportedAgent) int {
		return strings.Compare(a.Agent.GetName(), b.Agent.GetName())
	})
	return list
}
