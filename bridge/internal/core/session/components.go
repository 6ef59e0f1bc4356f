package session

import (
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cachecheck"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacherepair"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/resync"
	"github.com/fairlead/fairlead/bridge/internal/core/session/admission"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentproblems"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentversion"
	"github.com/fairlead/fairlead/bridge/internal/core/session/assigner"
	"github.com/fairlead/fairlead/bridge/internal/core/session/balancer"
	"github.com/fairlead/fairlead/bridge/internal/core/session/handovercheck"
)

// This file connects the sessions to the components that depend on them. Each has its own package and state, and sees
// a session only through a small interface.

// Components holds the components of a Service. Other packages call the exported ones directly.
type Components struct {
	// Admission limits the sessions of this bridge.
	Admission *admission.Controller
	// CacheChecks looks for damage to the cache.
	CacheChecks *cachecheck.Scheduler
	// HandoverChecks asks agents how they would serve an account.
	HandoverChecks *handovercheck.Checker
	// Problems holds the problems that agents report.
	Problems *agentproblems.Reports
	// Settings finds replicas with different settings.
	Settings *agentproblems.Settings
	// Resyncs runs the resyncs that users request.
	Resyncs resync.Runner
	// UnsupportedAgents lists the agents that are too old to get a session.
	UnsupportedAgents *agentversion.UnsupportedAgents

	// assigner decides which replica caches an account, and balancer moves agents to other bridges.
	assigner *assigner.Assigner
	balancer *balancer.Balancer
	// repairer reattaches accounts after a loss of rows or a restore.
	repairer *cacherepair.Repairer
	// firstSyncs delays new accounts while the database is behind.
	firstSyncs firstSyncGate
}

// createComponents creates each component after those that it calls.
func (s *Service) createComponents() {
	s.firstSyncs = admission.NewFirstSyncGate(totalWindowBytes)
	s.UnsupportedAgents = agentversion.NewUnsupportedAgents()
	s.Admission = newAdmission(s)
	s.balancer = newBalancer(s)
	s.assigner = newAssigner(s)
	s.repairer = newRepairer(s)
	s.CacheChecks = newCacheChecks(s)
	s.Problems = &agentproblems.Reports{Accounts: s.cfg.Accounts, Directory: s.cfg.Directory,
		RejectionTracker: s.cfg.RejectionTracker}
	s.Settings = newSettings(s)
	s.Resyncs = newResyncs(s)
	s.HandoverChecks = newHandoverChecks(s)
}

func newCacheChecks(s *Service) *cachecheck.Scheduler {
	return cachecheck.New(cachecheck.Options{
		BridgeName: s.cfg.BridgeName,
		Intervals: cachecheck.Intervals{Tick: s.cfg.CacheTickInterval, Check: s.cfg.CacheCheckInterval,
			IsCheckFixed: s.cfg.IsCacheCheckIntervalFixed},
		Cache:               s.cfg.Cache,
		Sessions:            checkedSessions{s},
		Repairs:             s.repairer,
		FleetSize:           s.cfg.FleetSize,
		MayBePolled:         s.cfg.Accounts.BuiltIn().IsReported,
		OnApplicationsError: func() { s.cfg.Directory.CountFailure("applications") },
		Metrics:             s.cfg.Metrics,
		Log:                 s.cfg.Log,
	})
}

func newAdmission(s *Service) *admission.Controller {
	return admission.New(admission.Options{
		BridgeName:             s.cfg.BridgeName,
		MaxSessions:            s.cfg.MaxSessions,
		MaxSessionsPerIdentity: s.cfg.MaxSessionsPerIdentity,
		SessionRate:            s.cfg.SessionRate,
		MemoryLimitBytes:       s.cfg.MemoryLimitBytes,
		Accounts:               s.cfg.Accounts,
		Directory:              s.cfg.Directory,
		Metrics:                s.cfg.Metrics,
		OnChange: func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.updateHealth()
		},
	})
}

func newBalancer(s *Service) *balancer.Balancer {
	return balancer.New(balancer.Options{
		BridgeName:    s.cfg.BridgeName,
		Directory:     s.cfg.Directory,
		OnPeerReports: s.Admission.Refresh,
		Log:           s.cfg.Log,
		ActiveSessions: func() (active []balancer.Session) {
			for _, sess := range s.allSessions() {
				if sess.isActive() {
					active = append(active, sess)
				}
			}
			return active
		},
	})
}

func newAssigner(s *Service) *assigner.Assigner {
	return assigner.New(assigner.Options{
		BridgeName:           s.cfg.BridgeName,
		Directory:            s.cfg.Directory,
		Fences:               s.cfg.Fences,
		PauseReason:          s.cfg.Accounts.PauseReason,
		MaxInterval:          s.cfg.CacheCheckInterval,
		ReconnectGracePeriod: s.cfg.ReconnectGracePeriod,
		TakeoverDelay:        s.cfg.TakeoverDelay,
		DeclaringSessions: func(account string) (sessions []assigner.Session) {
			for _, d := range s.declarers.find(account) {
				sessions = append(sessions, d.session)
			}
			return sessions
		},
	})
}

func newRepairer(s *Service) *cacherepair.Repairer {
	opts := cacherepair.Options{
		Sessions:          repairedSessions{s},
		Fences:            s.cfg.Fences,
		Declaration:       s.cfg.Accounts.Declaration,
		MayReplaceBuiltIn: s.cfg.Accounts.BuiltIn().MayReplace,
		Log:               s.cfg.Log,
	}
	if s.cfg.DatabaseMarks != nil && !s.cfg.IsPolling {
		opts.LastRestore = s.cfg.DatabaseMarks.LastRestore
	}
	return cacherepair.New(opts)
}

func newResyncs(s *Service) resync.Runner {
	return resync.Runner{CachingSession: func(account string) resync.Session {
		if sess := s.holders.find(account); sess != nil {
			return sess
		}
		return nil
	}}
}

func newHandoverChecks(s *Service) *handovercheck.Checker {
	return &handovercheck.Checker{
		BridgeName:      s.cfg.BridgeName,
		OtherBridges:    s.cfg.Directory.OtherBridges,
		Peers:           s.cfg.Peers,
		CheckAssignment: s.cfg.Accounts.CheckAssignment,
		DynamicAccounts: s.cfg.DynamicAccounts,
		FindSession: func(id string) handovercheck.Session {
			for _, sess := range s.allSessions() {
				if sess.id == id {
					return sess
				}
			}
			return nil
		},
	}
}

func newSettings(s *Service) *agentproblems.Settings {
	return &agentproblems.Settings{
		Accounts:  s.cfg.Accounts,
		Directory: s.cfg.Directory,
		Declarations: func(account string) (list []agentproblems.Declaration) {
			for _, d := range s.declarers.find(account) {
				list = append(list, agentproblems.Declaration{Replica: d.session, Account: d.declaration})
			}
			return list
		},
	}
}
