// Package agentversion decides which agents should be upgraded, and lists those that are too old to connect.
package agentversion

import (
	"fmt"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/versions"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// UpgradeAdvice holds the results of UpgradeCode and UpgradeReason.
type UpgradeAdvice struct {
	Code   reasoncode.Code
	Reason string
}

// UpgradeAdvisor parses each version once, because a large fleet has few versions. Use one advisor for each request.
type UpgradeAdvisor struct {
	bridgeVersion string
	advice        map[agentBuild]UpgradeAdvice
}

type agentBuild struct {
	version    string
	capability uint32
}

// NewUpgradeAdvisor returns an advisor that compares agents with a bridge's version.
func NewUpgradeAdvisor(bridgeVersion string) UpgradeAdvisor {
	return UpgradeAdvisor{bridgeVersion: bridgeVersion, advice: map[agentBuild]UpgradeAdvice{}}
}

// Advise returns why an agent should be upgraded, or the zero value.
func (u UpgradeAdvisor) Advise(agent *linkv1.Agent) UpgradeAdvice {
	build := agentBuild{version: agent.GetVersion(), capability: agent.GetCapability()}
	advice, isKnown := u.advice[build]
	if !isKnown {
		advice = UpgradeAdvice{Code: UpgradeCode(agent, u.bridgeVersion), Reason: UpgradeReason(agent, u.bridgeVersion)}
		u.advice[build] = advice
	}
	return advice
}

// UpgradeReason returns why an agent should be upgraded, or "" if it is up to date. The agent's version is compared
// with bridgeVersion only if both are semantic versions.
func UpgradeReason(agent *linkv1.Agent, bridgeVersion string) string {
	switch capability := agent.GetCapability(); UpgradeCode(agent, bridgeVersion) {
	case reasoncode.Unsupported:
		return Check(agent).Error()
	case reasoncode.MissingFeatures:
		return fmt.Sprintf("supported without newer features: the agent has capability level %d, and this bridge has %d",
			capability, link.Current)
	case reasoncode.Outdated:
		return fmt.Sprintf("supported, but the agent (%s) is older than this bridge (%s)",
			agent.GetVersion(), bridgeVersion)
	}
	return ""
}

// Check returns an error if bridges of this release reject an agent as too old.
func Check(agent *linkv1.Agent) error {
	return link.CheckAgent(agent.GetVersion(), link.Capability(agent.GetCapability()), link.Oldest)
}

// UpgradeCode returns the code of UpgradeReason.
func UpgradeCode(agent *linkv1.Agent, bridgeVersion string) reasoncode.Code {
	switch capability := link.Capability(agent.GetCapability()); {
	case Check(agent) != nil:
		return reasoncode.Unsupported
	case capability < link.Current:
		return reasoncode.MissingFeatures
	case versions.IsOlder(agent.GetVersion(), bridgeVersion):
		return reasoncode.Outdated
	}
	return ""
}
