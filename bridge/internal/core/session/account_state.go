package session

import (
	"slices"
	"unique"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacherepair"
	"github.com/fairlead/fairlead/proto/cats"
)

// accountState is a session's state for one account. Most sessions have a single account, and a map for each field
// would take several times the memory.
type accountState struct {
	isAccepted bool
	// isOnStandby is true if the session serves the account but is not caching it.
	isOnStandby bool
	// wasAttached is true if the session has ever attached the account.
	wasAttached bool
	// epoch is the epoch of the current attach, and repair is its repair state. Without an attach, both are zero.
	epoch  uint64
	repair *cacherepair.Attach
	// takeoverEpoch is the epoch of the caching session, if the assigner has allowed this session to take over.
	takeoverEpoch uint64
	accessReport  encodedAccessReport
	// health is what the agent last reported, or nil.
	health *reportedHealth
	// rowGroups is nil while the state of the cache is unknown.
	rowGroups rowGroupStates
	// reportedKinds has the types that the agent reports as pending in this attach, if hasReportedKinds is true.
	reportedKinds    []string
	hasReportedKinds bool
	// isStoringKinds is true while a write of the pending kinds is queued or running.
	isStoringKinds bool
}

// accountStates holds the accounts that a session serves or has attached, by name.
type accountStates map[string]*accountState

// get returns a copy of an account's state, which is zero for an unknown account.
func (s accountStates) get(account string) accountState {
	if state := s[account]; state != nil {
		return *state
	}
	return accountState{}
}

// ensure returns an account's state for modification, and creates it if necessary.
func (s accountStates) ensure(account string) *accountState {
	if s[account] == nil {
		s[account] = &accountState{}
	}
	return s[account]
}

// withdraw clears an account's state, except for whether it was attached.
func (s accountStates) withdraw(account string) {
	previous := s.get(account)
	if !previous.wasAttached {
		delete(s, account)
		return
	}
	s[account] = &accountState{wasAttached: true}
}

// listAccepted returns the sorted names of the accepted accounts.
func (s accountStates) listAccepted() (names []string) {
	for name, state := range s {
		if state.isAccepted {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// rowGroupStates records whether each row group matches the cluster. All accounts share the keys.
type rowGroupStates map[unique.Handle[cats.Group]]bool

func (s rowGroupStates) isInSync(group cats.Group) bool { return s[unique.Make(group)] }
