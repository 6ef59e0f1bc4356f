package session

import (
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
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
