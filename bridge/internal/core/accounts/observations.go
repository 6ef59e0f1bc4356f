package accounts

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/accessreport"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file stores what one bridge observes about an account in the account's facts, where all bridges see it. An
// account without a problem causes no periodic work.

// maxObservationWrites limits the writes in each poll interval, because a network fault can affect a whole fleet.
const maxObservationWrites = 50

type observationType int

const (
	observedShortSession observationType = iota
	observedBlockedChange
	observedAccess
	observedRecovery
	observationTypeCount
)

type observationKey struct {
	account string
	subject observationType
}

// observation modifies a copy of an account's facts. It is called without Registry.mu.
type observation struct {
	apply func(*linkv1.Facts)
	// sessionCount is the number of short sessions that apply adds.
	sessionCount int
}

// observationState has a bounded number of entries for each account. Registry.mu guards it.
type observationState struct {
	unwritten map[observationKey]*observation
	// awaitingRecovery holds the accounts whose facts have short sessions or a blocked change.
	awaitingRecovery map[string]bool
	// changeSucceededAt holds when each account's last change through this bridge succeeded, in Unix milliseconds.
	changeSucceededAt map[string]int64
	// blockedTargets holds the workload whose pods could not be created, by account.
	blockedTargets map[string]string
}

func newObservationState() observationState {
	return observationState{unwritten: map[observationKey]*observation{}, awaitingRecovery: map[string]bool{},
		changeSucceededAt: map[string]int64{}, blockedTargets: map[string]string{}}
}

func (s *observationState) track(name string, facts *linkv1.Facts) {
	if facts.GetShortSessions() == nil && facts.GetBlockedChange() == nil {
		delete(s.awaitingRecovery, name)
		return
	}
	s.awaitingRecovery[name] = true
}

func (s *observationState) forget(name string) {
	delete(s.awaitingRecovery, name)
	delete(s.changeSucceededAt, name)
	delete(s.blockedTargets, name)
	for subject := range observationTypeCount {
		delete(s.unwritten, observationKey{name, subject})
	}
}

// observe queues a change of an account's facts, which replaces an unwritten change of the same type.
func (r *Registry) observe(name string, subject observationType, apply func(*linkv1.Facts)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.accounts[name] != nil {
		r.observations.unwritten[observationKey{name, subject}] = &observation{apply: apply}
	}
}

// writeObservations stores the queued observations. Those that fail stay queued.
func (r *Registry) writeObservations(ctx context.Context) error {
	r.observeRecoveries(time.Now())
	r.mu.Lock()
	unwritten := maps.Clone(r.observations.unwritten)
	r.mu.Unlock()

	writes := 0
	for key, o := range unwritten {
		hasChanged, err := r.editFacts(ctx, key.account, o.apply)
		if err != nil {
			return err
		}
		r.mu.Lock()
		if r.observations.unwritten[key] == o {
			delete(r.observations.unwritten, key)
		}
		r.mu.Unlock()

		if hasChanged {
			writes++
		}
		if writes == maxObservationWrites {
			break
		}
	}
	return nil
}

// observeRecoveries queues the removal of the records that a stable session or a successful change has disproved.
func (r *Registry) observeRecoveries(now time.Time) {
	r.mu.Lock()
	names := slices.Collect(maps.Keys(r.observations.awaitingRecovery))
	r.mu.Unlock()

	for _, name := range names {
		account, _ := r.Get(name)
		isStable := account.Facts.GetShortSessions() != nil && account.hasStableLocalSession(now)
		if !isStable && !r.isUnblocked(name, account.Facts) {
			continue
		}
		r.observe(name, observedRecovery, func(facts *linkv1.Facts) {
			if isStable {
				facts.ShortSessions = nil
			}
			if r.isUnblocked(name, facts) {
				facts.BlockedChange = nil
			}
		})
	}
}

// editFacts stores the changes that edit makes to a copy of an account's facts.
func (r *Registry) editFacts(ctx context.Context, name string, edit func(*linkv1.Facts)) (hasChanged bool, err error) {
	err = r.updateFacts(ctx, name, func(stored *linkv1.Facts) *linkv1.Facts {
		original := stored
		if original == nil {
			original = &linkv1.Facts{}
		}
		edited := proto.CloneOf(original)
		edit(edited)
		if hasChanged = !proto.Equal(original, edited); !hasChanged {
			return stored
		}
		edited.Account = name
		return edited
	})
	return hasChanged, err
}

// RestoreAccessReport stores a session's latest access report soon, if another replica's report has replaced it.
func (r *Registry) RestoreAccessReport(name string, latest func() *linkv1.AccessReport) {
	r.observe(name, observedAccess, func(facts *linkv1.Facts) {
		if report := latest(); report != nil {
			facts.Access = accessreport.Merge(facts.GetAccess(), report)
		}
	})
}

// Acknowledge accepts an account's lost permissions as intended, and forgets its blocked change.
func (r *Registry) Acknowledge(ctx context.Context, name string) (found bool, err error) {
	if err := r.pollAfter(ctx, time.Now()); err != nil {
		return false, err
	}
	_, err = r.editFacts(ctx, name, func(facts *linkv1.Facts) {
		accessreport.Acknowledge(facts.GetAccess())
		facts.BlockedChange = nil
	})
	return r.Has(name), err
}
