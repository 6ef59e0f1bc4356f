package session

import (
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cachecheck"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentversion"
)

// This file connects the sessions to the parts that depend on them. Each part has its own package and state, and sees a
// session only through a small interface.

// Parts holds the parts that other packages call.
type Parts struct {
	// CacheChecks looks for damage to the cache.
	CacheChecks *cachecheck.Scheduler
	// UnsupportedAgents lists the agents that are too old to get a session.
	UnsupportedAgents *agentversion.UnsupportedAgents
}

func (s *Service) createParts() {
	s.UnsupportedAgents = agentversion.NewUnsupportedAgents()
	s.CacheChecks = newCacheChecks(s)
}

func newCacheChecks(s *Service) *cachecheck.Scheduler {
	return cachecheck.New(cachecheck.Options{
		BridgeName: s.cfg.BridgeName,
		Intervals: cachecheck.Intervals{Tick: s.cfg.CacheTickInterval, Check: s.cfg.CacheCheckInterval,
			IsCheckFixed: s.cfg.IsCacheCheckIntervalFixed},
		Cache:               s.cfg.Cache,
		Sessions:            checkedSessions{s},
		Repairs:             s.losses,
		FleetSize:           s.cfg.FleetSize,
		MayBePolled:         s.cfg.Accounts.BuiltIn().IsReported,
		OnApplicationsError: func() { s.cfg.Directory.CountFailure("applications") },
		Metrics:             s.cfg.Metrics,
		Log:                 s.cfg.Log,
	})
}
