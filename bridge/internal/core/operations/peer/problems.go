package peer

import (
	"fmt"
	"net"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// failureGracePeriod is how long a bridge must keep writing heartbeats while its probes fail. A bridge that was killed
// writes none, so it has time to restart until it counts as silent.
const failureGracePeriod = 12 * time.Second

// peerState is the result of the latest probes of one bridge.
type peerState struct {
	probeResult

	bridge    store.Bridge
	hasAgents bool
	// failingSince is the time of the first of the consecutive failures.
	failingSince time.Time
	// isConfirmed is true if the failures have outlasted failureGracePeriod.
	isConfirmed bool
}

// trackFailure continues the failures of the same process. refreshedAt is when s.bridge was read.
func (s *peerState) trackFailure(previous peerState, now, refreshedAt time.Time) {
	if s.code == "" {
		return
	}
	s.failingSince = now
	if previous.code != "" && previous.describes(s.bridge) {
		heartbeatAt := refreshedAt.Add(-time.Duration(s.bridge.HeartbeatAgeMillis) * time.Millisecond)
		s.failingSince = previous.failingSince
		s.isConfirmed = previous.isConfirmed || heartbeatAt.Sub(s.failingSince) >= failureGracePeriod
	}
}

// isGone reports whether nothing shows that a silent bridge or its pod still exists.
func (s *peerState) isGone() bool {
	if s.bridge.IsAlive() {
		return false
	}
	hasResponded := s.code == "" && s.bridge.Address != ""
	return !hasResponded && s.host == hostGone
}

// describes reports whether the state belongs to the bridge's current process.
func (s *peerState) describes(b store.Bridge) bool {
	return s.bridge.StartedAt == b.StartedAt && s.bridge.Address == b.Address
}

// currentPeers returns the states of the probed bridges that are still registered, sorted by name.
func (c *Client) currentPeers() (list []peerState) {
	bridges := c.opts.Directory.RegisteredBridges()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range bridges {
		if state, found := c.peers[b.Name]; found && state.describes(b) {
			list = append(list, state)
		}
	}
	return list
}

// Problems returns a finding for each bridge that this bridge cannot reach. The finding is a fault if that bridge is
// silent or has agents, and otherwise a warning.
func (c *Client) Problems() (list []problem.Finding) {
	for _, state := range c.currentPeers() {
		switch {
		case state.host != hostGone:
			list = append(list, state.toSilentFinding())
		case state.isConfirmed:
			list = append(list, state.toFinding(c.opts.BridgeName))
		}
	}
	return list
}

func (s *peerState) toFinding(localName string) problem.Finding {
	finding := problem.Finding{Check: "peers", Level: problem.Warning, Code: s.code, Fix: s.fix()}
	target := fmt.Sprintf("bridge %q", s.bridge.Name)
	if s.bridge.Address != "" {
		target += " at " + s.bridge.Address
	}
	if s.hasAgents {
		finding.Level, target = problem.Fault, target+", so it cannot run operations on that bridge's agents"
	}
	finding.Text = fmt.Sprintf("bridge %q cannot reach %s: %s", localName, target, s.cause)
	return finding
}

func (s *peerState) fix() string {
	switch s.code {
	case reasoncode.Missing:
		return fmt.Sprintf(`set peers.address on bridge %q, for example to ":9093", `+
			"or if it is already set, set peers.advertise to the pod's IP address and that port", s.bridge.Name)
	case reasoncode.Mismatch:
		return fmt.Sprintf("set peers.advertise on bridge %q to its own pod's IP address and peer port, "+
			"instead of a loopback or Service address", s.bridge.Name)
	}
	_, port, _ := net.SplitHostPort(s.bridge.Address)
	return fmt.Sprintf("allow port %s between the bridges' pods in each NetworkPolicy (with Istio, in the pod "+
		"annotations traffic.sidecar.istio.io/excludeInboundPorts and excludeOutboundPorts), "+
		"or correct peers.advertise on bridge %q", port, s.bridge.Name)
}

// RemoteProblems returns the problems of the other bridges, by name. It has an entry, which can be empty, for each
// bridge that responded to its last probe.
func (c *Client) RemoteProblems() map[string][]problem.Finding {
	byBridge := map[string][]problem.Finding{}
	for _, state := range c.currentPeers() {
		if state.response == nil {
			continue
		}
		list := []problem.Finding{}
		for _, f := range state.response.GetProblems() {
			list = append(list, problem.FromProto(f))
		}
		byBridge[state.bridge.Name] = list
	}
	return byBridge
}
