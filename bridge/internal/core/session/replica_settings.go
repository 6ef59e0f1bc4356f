package session

import (
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
)

// This file checks that the replicas of an account have the same settings. Spinnaker uses the latest declaration, but
// any replica can cache the account or run its operations.

const (
	// settingsConflictDelay is how long replicas may differ, as during a rolling update, before that is a problem.
	settingsConflictDelay = 35 * time.Second
	// maxDirectoryAge is the age up to which the directory shows which agents have left.
	maxDirectoryAge = 10 * time.Second
)

// settingsConflict describes a session whose declaration of an account differs from the stored one.
type settingsConflict struct {
	since    time.Time
	settings []string
	// storedBy is the agent whose declaration is stored. hasLeft is true if that agent does not serve the account.
	storedBy string
	hasLeft  bool
}

type conflictKey struct {
	session *session
	account string
}

// checkReplicaSettings updates the conflicts of the changed accounts. If the agent with the stored declaration has
// left for two checks, the remaining agent reconnects, which restores its own declaration and cluster information.
func (s *Service) checkReplicaSettings(now time.Time) {
	previous := s.loadSettingsConflicts()
	conflicts := map[conflictKey]settingsConflict{}
	for _, account := range s.pending.settings.Take() {
		for _, d := range s.declarers.find(account) {
			conflict, exists := s.findSettingsConflict(d, now)
			if !exists {
				continue
			}
			s.pending.settings.Add(account)

			key := conflictKey{d.session, account}
			if earlier, isKnown := previous[key]; isKnown {
				conflict.since = earlier.since
			}
			conflicts[key] = conflict
			if conflict.hasLeft && previous[key].hasLeft {
				d.session.updateStateMachine(func(now time.Time) {
					d.session.stateMachine.Drain(now, nil, "an agent with other settings for an account has left")
				})
			}
		}
	}
	s.settingsConflicts.Store(&conflicts)
}

func (s *Service) loadSettingsConflicts() map[conflictKey]settingsConflict {
	if conflicts := s.settingsConflicts.Load(); conflicts != nil {
		return *conflicts
	}
	return nil
}

func (s *Service) findSettingsConflict(d declarer, now time.Time) (_ settingsConflict, exists bool) {
	account := d.declaration.GetName()
	isAssigned := d.declaration.GetDynamic() != 0 // The bridges give all replicas the same settings.
	if isAssigned || !d.session.HasDeclared(account) {
		return settingsConflict{}, false
	}
	stored, isRegistered := s.cfg.Accounts.Get(account)
	if !isRegistered {
		return settingsConflict{}, false
	}

	conflict := settingsConflict{since: now, storedBy: stored.DeclaringAgent}
	for _, change := range inherit.Changes(stored.Declaration, s.cfg.Accounts.ApplyPolicy(d.declaration)) {
		if change.AffectsPipelines() {
			conflict.settings = append(conflict.settings, change.Setting)
		}
	}
	if len(conflict.settings) == 0 {
		return settingsConflict{}, false
	}

	isDeclaringAgent := func(other *store.Agent) bool {
		return other.SessionID != d.session.id && other.Name == stored.DeclaringAgent
	}
	isDirectoryCurrent := now.Sub(s.cfg.Directory.RefreshedAt()) < maxDirectoryAge
	conflict.hasLeft = isDirectoryCurrent && !slices.ContainsFunc(s.cfg.Directory.Sessions(account), isDeclaringAgent)
	return conflict, true
}

// HasDeclared reports whether the session serves an account, and the registry has processed its latest declaration.
func (sess *session) HasDeclared(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.accounts.get(account).isAccepted && !sess.isDeclaring
}

// SettingsFindings returns a finding while an agent of this bridge disagrees with another about an account's settings.
func (s *Service) SettingsFindings(now time.Time) []problem.Finding {
	conflicts := s.loadSettingsConflicts()
	byAccount := map[string]conflictKey{}
	for key, conflict := range conflicts {
		if now.Sub(conflict.since) >= settingsConflictDelay {
			byAccount[key.account] = key
		}
	}
	if len(byAccount) == 0 {
		return nil
	}

	names := slices.Sorted(maps.Keys(byAccount))
	first := byAccount[names[0]]
	text := "account " + first.account + ": agents " + truncate.Text(first.session.AgentName(), maxAgentNameLength) +
		" and " + truncate.Text(conflicts[first].storedBy, maxAgentNameLength) + " have different settings (" +
		english.List(conflicts[first].settings, maxListedSubjects) + "), so views and deployments can be wrong"
	if len(names) > 1 {
		text += " (also affected: " + english.List(names[1:], maxListedSubjects) + ")"
	}
	return []problem.Finding{{Check: "agents-configuration", Level: problem.Warning, Code: reasoncode.Mismatch,
		Text: text, Summary: "the account's agents have different settings, so views and deployments can be wrong",
		Fix:      "give all agents of the account the same configuration, or stop the agent that should not serve it",
		Command:  "fairlead agent list",
		Accounts: problem.NewAccountList(names...)}}
}
