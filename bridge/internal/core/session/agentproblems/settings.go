package agentproblems

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/dirty"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/inherit"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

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

// Replica is a session that declares an account.
type Replica interface {
	ID() string
	AgentName() string
	// HasDeclared reports whether the session serves an account, and the registry has its latest declaration.
	HasDeclared(account string) bool
	// Drain asks the agent to reconnect.
	Drain(to []string, reason string)
}

// Declaration is one replica's declaration of an account.
type Declaration struct {
	Replica Replica
	Account *linkv1.Account
}

type conflictKey struct {
	replica Replica
	account string
}

// Settings checks that the replicas of an account have the same settings. Spinnaker uses the latest declaration, but
// any replica can cache the account or run its operations. Settings must not be copied after its first use.
type Settings struct {
	Accounts  *accounts.Registry
	Directory *directory.Directory
	// Declarations returns the declarations of an account by this bridge's sessions.
	Declarations func(account string) []Declaration

	// pending holds the accounts that the next Check visits, and conflicts is the result of the last one.
	pending   dirty.Set
	conflicts atomic.Pointer[map[conflictKey]settingsConflict]
}

// MarkChanged makes the next Check visit accounts.
func (s *Settings) MarkChanged(accounts ...string) { s.pending.Add(accounts...) }

func (s *Settings) loadConflicts() map[conflictKey]settingsConflict {
	if conflicts := s.conflicts.Load(); conflicts != nil {
		return *conflicts
	}
	return nil
}

// Check updates the conflicts of the changed accounts. If the agent with the stored declaration has left for two
// checks, the remaining agent reconnects, which restores its own declaration and cluster information.
func (s *Settings) Check(now time.Time) {
	previous := s.loadConflicts()
	conflicts := map[conflictKey]settingsConflict{}
	for _, account := range s.pending.Take() {
		for _, d := range s.Declarations(account) {
			conflict, exists := s.findConflict(d, now)
			if !exists {
				continue
			}
			s.pending.Add(account)

			key := conflictKey{d.Replica, account}
			if earlier, isKnown := previous[key]; isKnown {
				conflict.since = earlier.since
			}
			conflicts[key] = conflict
			if conflict.hasLeft && previous[key].hasLeft {
				d.Replica.Drain(nil, "an agent with other settings for an account has left")
			}
		}
	}
	s.conflicts.Store(&conflicts)
}

func (s *Settings) findConflict(d Declaration, now time.Time) (_ settingsConflict, exists bool) {
	account := d.Account.GetName()
	isAssigned := d.Account.GetDynamic() != 0 // The bridges give all replicas the same settings.
	if isAssigned || !d.Replica.HasDeclared(account) {
		return settingsConflict{}, false
	}
	stored, isRegistered := s.Accounts.Get(account)
	if !isRegistered {
		return settingsConflict{}, false
	}

	conflict := settingsConflict{since: now, storedBy: stored.DeclaringAgent}
	for _, change := range inherit.Changes(stored.Declaration, s.Accounts.ApplyPolicy(d.Account)) {
		if change.AffectsPipelines() {
			conflict.settings = append(conflict.settings, change.Setting)
		}
	}
	if len(conflict.settings) == 0 {
		return settingsConflict{}, false
	}

	isDeclaringAgent := func(other *store.Agent) bool {
		return other.SessionID != d.Replica.ID() && other.Name == stored.DeclaringAgent
	}
	isDirectoryCurrent := now.Sub(s.Directory.RefreshedAt()) < maxDirectoryAge
	conflict.hasLeft = isDirectoryCurrent && !slices.ContainsFunc(s.Directory.Sessions(account), isDeclaringAgent)
	return conflict, true
}

// Findings returns a finding while an agent of this bridge disagrees with another about an account's settings.
func (s *Settings) Findings(now time.Time) []problem.Finding {
	conflicts := s.loadConflicts()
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
	text := "account " + first.account + ": agents " + truncate.Text(first.replica.AgentName(), maxAgentNameLength) +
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
