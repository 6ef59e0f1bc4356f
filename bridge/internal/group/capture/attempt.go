package capture

import (
	"context"
	"errors"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
)

// This file lets the rollback of a retried sync also undo the interrupted attempt, which was not rolled back.

// Attempt is an interrupted sync that has changed a member. The zero value means that there is none.
type Attempt struct {
	RolloutID string
	// Keys is the set of objects that the attempt may have delivered, and that have not passed their checks since.
	Keys map[string]bool
}

// inheritAttempt takes the previous state of each object from the earlier attempt, if the object is as that attempt
// left it.
func (r *Recorder) inheritAttempt(ctx context.Context) error {
	if len(r.Earlier.Keys) == 0 {
		return nil
	}
	var entries []rollback.Entry
	var outcomes []rollback.Outcome
	_, err := r.States.Load(ctx, r.Earlier.RolloutID, r.Member, &entries, &outcomes)
	if err != nil && !errors.Is(err, journal.ErrStateUnreadable) {
		return err
	}
	for _, outcome := range outcomes {
		key := outcome.Ref.Key()
		hasKey := func(e rollback.Entry) bool { return e.Ref.Key() == key }
		own, earlier := slices.IndexFunc(r.entries, hasKey), slices.IndexFunc(entries, hasKey)
		after, _ := plan.Decode(outcome.After) // It is nil if the attempt left the object unchanged.
		if r.Earlier.Keys[key] && own >= 0 && earlier >= 0 && after != nil &&
			after.Fingerprint().Matches(r.Before[key].Object.Fingerprint()) {
			r.entries[own], r.outcomes[key] = entries[earlier], outcome
			delete(r.Before, key) // The object differs from its previous state, even if this action writes nothing.
		}
	}
	return nil
}
