package session

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxRelistTimeout limits the timeout that a bridge can request for a relist.
const maxRelistTimeout = 10 * time.Minute

// relistState tracks a relist that the bridge requested. Session.mu guards it, and its methods accept a nil receiver.
type relistState struct {
	cancel context.CancelFunc
	// digestsBefore holds the digest of each kind's rows from when its list began. changedKinds holds the kinds whose
	// digest was different when the list was complete.
	digestsBefore map[cats.Type][2]uint64
	changedKinds  map[cats.Type]bool
}

func rowDigest(inventory *cats.Inventory, t cats.Type) [2]uint64 {
	count, xor := inventory.Digest(cats.Group{Type: t})
	return [2]uint64{count, xor}
}

func (r *relistState) beginList(inventory *cats.Inventory, t cats.Type) {
	if r == nil {
		return
	}
	if _, begun := r.digestsBefore[t]; !begun {
		r.digestsBefore[t] = rowDigest(inventory, t)
	}
}

func (r *relistState) completeList(inventory *cats.Inventory, t cats.Type) {
	if r == nil {
		return
	}
	if before, begun := r.digestsBefore[t]; begun && before != rowDigest(inventory, t) {
		r.changedKinds[t] = true
	}
}

// startRelist lists an account's resources again in a goroutine of wg, and then responds to the bridge. It cancels an
// earlier relist of the account, because the bridge waits only for its latest request.
func (s *Session) startRelist(wg *sync.WaitGroup, request *linkv1.Relist) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.accounts[request.GetAccount()]
	if a == nil || a.watchCtx == nil {
		return // The account is being detached, which ends the bridge's wait.
	}
	if a.relist != nil {
		a.relist.cancel()
	}
	timeout := min(time.Duration(request.GetTimeoutMs())*time.Millisecond, maxRelistTimeout)
	ctx, cancel := context.WithTimeout(a.watchCtx, timeout)
	state := &relistState{cancel: cancel, digestsBefore: map[cats.Type][2]uint64{}, changedKinds: map[cats.Type]bool{}}
	a.relist = state
	wg.Go(func() {
		defer cancel()
		failures := a.Cluster.Relist(ctx, cats.Type(request.GetType()))
		if errors.Is(ctx.Err(), context.Canceled) {
			// The watches have stopped, or a newer relist has started. The failures would describe only the
			// interruption, which the bridge reports itself when the account is detached.
			return
		}
		s.accountLogger(a.name).Info("relisted resources for a resync", "account", a.name, "type", request.GetType(),
			"failures", len(failures))
		a.feedStateMachine(func(now time.Time) {
			if a.relist == state {
				s.stateMachine.Relisted(now, a.relistResponse(request, failures))
				a.relist = nil
			}
		})
	})
}

// relistResponse returns the response to a finished relist. The caller must hold Session.mu.
func (a *accountSink) relistResponse(request *linkv1.Relist, failures []*linkv1.ListFailure) *linkv1.Relisted {
	response := &linkv1.Relisted{Account: a.name, Id: request.GetId(), Failures: failures}
	for _, t := range slices.Sorted(maps.Keys(a.relist.changedKinds)) {
		response.ChangedTypes = append(response.ChangedTypes, string(t))
	}
	for _, f := range failures {
		if synced, watched := a.syncedKinds[cats.Type(f.GetType())]; watched && !synced {
			response.IncompleteTypes = append(response.IncompleteTypes, f.GetType())
		}
	}
	if !a.hasCompleteLogicalTypes() {
		response.IncompleteTypes = append(response.IncompleteTypes, string(cats.Applications), string(cats.Clusters))
	}
	slices.Sort(response.IncompleteTypes)
	response.IncompleteTypes = slices.Compact(response.IncompleteTypes)
	return response
}
