package session

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// accountSink is the cluster.Sink of one account. It records each resource in the account's inventory, and queues the
// resulting row changes for the bridge. Session.mu guards its fields.
type accountSink struct {
	Account

	session *Session
	name    string
	// watchCtx is the context of the cluster's watches, and cancelWatches cancels it. Both are nil until the watches
	// start. removed is set once the account has been replaced or is no longer served.
	cancelWatches context.CancelFunc
	watchCtx      context.Context
	removed       bool
	standby       standbyState
	// hasSettings is true if the bridge has accepted the account, and its settings are in effect.
	hasSettings bool
	// settingsError is why the settings of the last verdict are not in effect, or nil.
	settingsError error
	// mayRestart is set until a verdict shows that the account does not restart with inherited settings. Without them,
	// the cluster can report problems that the account does not have, such as a denied list of namespaces.
	mayRestart bool
	// relist is the relist that the bridge is waiting for, or nil.
	relist *relistState
	// hasWatchedKinds is set once the cluster has called SetWatchedKinds.
	hasWatchedKinds bool
	// syncedKinds has an entry for each watched kind. The value is true if the inventory holds a complete list of the
	// kind.
	syncedKinds map[cats.Type]bool
	// droppedKinds holds the kinds that were passed to Drop and have not been listed since.
	droppedKinds map[cats.Type]bool
	// refetching is set while refetch is running. Failed fetches are retried at nextRefetchAt, with exponential
	// backoff.
	//
	// A refetch is needed when the row IDs of two objects collide, for example because their names differ only in
	// letter case. If the object that has the row is deleted, the other object must be read again to write its row.
	refetching    bool
	nextRefetchAt time.Time
	refetchDelay  time.Duration

	// clusterInfo is the cluster's last report, or nil.
	clusterInfo    *linkv1.Facts
	cacheCheck     cacheCheck
	renderFailures renderFailures
}

// maxRefetchDelay limits the delay between attempts to fetch the same objects.
const maxRefetchDelay = 5 * time.Minute

// updateRecords calls change to update the inventory, and queues the resulting changes for the bridge under the same
// lock. It first calls Admit, unless the caller has. isEvent is true if the change counts toward the cache lag.
func (a *accountSink) updateRecords(ctx context.Context, isEvent bool, change func() ([]cats.Change, error)) error {
	readAt, admitted := ctx.Value(admissionKey{}).(time.Time)
	if !admitted {
		var err error
		admitErr := a.Admit(ctx, func(ctx context.Context) { err = a.updateRecords(ctx, isEvent, change) })
		return cmp.Or(admitErr, err)
	}
	if !isEvent {
		readAt = time.Time{}
	}
	s := a.session
	s.mu.Lock()
	if a.removed {
		s.mu.Unlock()
		return errAccountRemoved
	}
	start := time.Now()
	changes, err := change()
	if len(changes) > 0 {
		s.stateMachine.PutRead(a.name, catslink.ChangesToProto(changes), readAt)
		s.collectActions()
	}
	s.mu.Unlock()
	s.metrics.renderBusyTime.Since(start)
	if len(changes) > 0 {
		wake.Notify(s.wakeInventoryWriter)
	}
	return err
}

// feedStateMachine is like Session.feedStateMachine, but does not call feed if the account has been removed or
// replaced.
func (a *accountSink) feedStateMachine(feed func(now time.Time)) {
	a.session.feedStateMachine(func(now time.Time) {
		if !a.removed {
			feed(now)
		}
	})
}

// updateRecordsNoWait is like updateRecords, but does not wait for outbox space. It calls after under the same lock. It
// is used when a list completes or a kind is dropped.
func (a *accountSink) updateRecordsNoWait(change func(now time.Time) []cats.Change, after func(now time.Time)) {
	a.feedStateMachine(func(now time.Time) {
		if changes := change(now); len(changes) > 0 {
			a.session.stateMachine.Put(a.name, catslink.ChangesToProto(changes))
		}
		after(now)
	})
}

// Begin implements cluster.Sink.
func (a *accountSink) Begin(t cats.Type) {
	a.feedStateMachine(func(time.Time) {
		a.relist.beginList(a.Inventory, t)
		a.Inventory.Begin(t)
		a.renderFailures.clearKind(t)
		a.syncedKinds[t] = false
		delete(a.droppedKinds, t)
		a.session.stateMachine.NotLive(a.name, string(t))
		a.reportLogicalTypesSync(time.Time{})
	})
}

// Put implements cluster.Sink.
func (a *accountSink) Put(ctx context.Context, obj map[string]any) error {
	var renderErr error
	err := a.updateRecords(ctx, true, func() (changes []cats.Change, _ error) {
		changes, renderErr = a.Inventory.Put(obj)
		a.renderFailures.record(obj, renderErr)
		if len(changes) == 0 && renderErr == nil {
			a.session.metrics.objectsUnchanged.Inc()
		}
		return changes, nil
	})
	if errors.Is(renderErr, cats.ErrTooMany) {
		a.session.cfg.Log.Warn("resource is cached without some of its relationships", "account", a.name,
			"error", renderErr.Error())
	} else if renderErr != nil {
		// The resource keeps its previous row, and other resources of the kind are not affected.
		a.session.cfg.Log.Warn("cannot convert resource for the cache", "account", a.name, "error", renderErr.Error())
	}
	return err
}

// Delete implements cluster.Sink.
func (a *accountSink) Delete(ctx context.Context, key cats.Key) error {
	return a.updateRecords(ctx, true, func() ([]cats.Change, error) {
		delete(a.renderFailures, key)
		return a.Inventory.Delete(key), nil
	})
}

// MarkSynced implements cluster.Sink.
func (a *accountSink) MarkSynced(t cats.Type) {
	a.updateRecordsNoWait(func(time.Time) []cats.Change { return a.Inventory.End(t) }, func(now time.Time) {
		a.syncedKinds[t] = true
		a.relist.completeList(a.Inventory, t)
		a.session.stateMachine.Live(now, a.name, string(t))
		a.reportLogicalTypesSync(now)
	})
}

var _ cluster.PartialSink = (*accountSink)(nil)

// MarkPartlySynced implements cluster.PartialSink.
func (a *accountSink) MarkPartlySynced(t cats.Type) {
	a.feedStateMachine(func(time.Time) { a.session.stateMachine.PartlyLive(a.name, string(t)) })
}

// Drop implements cluster.Sink.
func (a *accountSink) Drop(t cats.Type, reason string) {
	a.updateRecordsNoWait(func(time.Time) []cats.Change { return a.Inventory.Drop(t) }, func(now time.Time) {
		delete(a.syncedKinds, t)
		a.droppedKinds[t] = true
		a.renderFailures.clearKind(t)
		a.session.stateMachine.Dropped(now, a.name, string(t))
		a.reportLogicalTypesSync(now)
	})
	a.session.cfg.Log.Warn("kind is not cached", "account", a.name, "type", string(t), "reason", reason)
}

// SetWatchedKinds implements cluster.Sink.
func (a *accountSink) SetWatchedKinds(types []cats.Type) {
	a.feedStateMachine(func(now time.Time) {
		a.hasWatchedKinds = true
		// Remove the kinds that are no longer watched. The cluster never calls Drop for a kind that it only assumed to
		// exist while discovery was failing.
		maps.DeleteFunc(a.syncedKinds, func(t cats.Type, _ bool) bool { return !slices.Contains(types, t) })
		names := []string{string(cats.Applications), string(cats.Clusters)}
		for _, t := range types {
			names = append(names, string(t))
			// Mark new kinds as not synced. Skip dropped kinds, such as forbidden kinds, so that nothing waits for them
			// until they are listed again.
			if _, known := a.syncedKinds[t]; !known && !a.droppedKinds[t] {
				a.syncedKinds[t] = false
			}
		}
		a.session.stateMachine.Watches(a.name, names)
		a.reportLogicalTypesSync(now)
	})
}

// hasCompleteLogicalTypes reports whether the rows for applications and clusters are complete.
// Clouddriver calls these two types logical types, because they are derived from resources.
//
// The rows are complete once all built-in kinds are synced. Custom kinds are ignored, because they do not contribute to
// these types. A custom kind may also stay unlistable forever, for example when a CRD outlives its conversion webhook.
func (a *accountSink) hasCompleteLogicalTypes() bool {
	complete := a.hasWatchedKinds
	for kind, live := range a.syncedKinds {
		complete = complete && (live || !kind.Native())
	}
	return complete
}

// reportLogicalTypesSync reports to the state machine whether the logical types are complete.
func (a *accountSink) reportLogicalTypesSync(now time.Time) {
	complete := a.hasCompleteLogicalTypes()
	for _, t := range []cats.Type{cats.Applications, cats.Clusters} {
		if complete {
			a.session.stateMachine.Live(now, a.name, string(t))
		} else {
			a.session.stateMachine.NotLive(a.name, string(t))
		}
	}
}

// SetClusterInfo implements cluster.Sink.
func (a *accountSink) SetClusterInfo(facts *linkv1.Facts) {
	a.feedStateMachine(func(time.Time) {
		a.clusterInfo = facts
		a.sendClusterInfo()
	})
}

// requeueRow queues an object's row again because the row is missing from the cache.
//
// It skips an object that could not be read. If the object was deleted, the watch reports the deletion. After any other
// read error, the next resync requests the row again.
func (a *accountSink) requeueRow(ctx context.Context, _ cats.Key, obj map[string]any, readErr error) error {
	if readErr != nil {
		return nil //nolint:nilerr // see above
	}
	return a.updateRecords(ctx, false, func() ([]cats.Change, error) { return a.Inventory.Render(obj) })
}

// startRefetches starts the refetches that are due. It runs every second, so it allocates nothing in an idle agent.
func (s *Session) startRefetches(ctx context.Context, now time.Time, refetches *sync.WaitGroup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.accounts {
		if missing := a.keysToRefetch(now); len(missing) > 0 {
			refetches.Go(func() { a.refetch(ctx, missing) })
		}
	}
}

// keysToRefetch returns the keys of the objects that must be read again before their rows can be written. It returns
// nil while a refetch is running or backing off.
// The caller holds Session.mu.
func (a *accountSink) keysToRefetch(now time.Time) []cats.Key {
	if a.refetching || now.Before(a.nextRefetchAt) {
		return nil
	}
	keys := a.Inventory.Missing()
	if len(keys) == 0 {
		a.refetchDelay = 0
		return nil
	}
	a.refetching = true
	a.refetchDelay = min(max(2*a.refetchDelay, time.Second), maxRefetchDelay)
	a.nextRefetchAt = now.Add(a.refetchDelay)
	return keys
}

// refetch fetches the objects with the given keys and queues their rows.
func (a *accountSink) refetch(ctx context.Context, keys []cats.Key) {
	defer func() {
		a.session.mu.Lock()
		a.refetching = false
		a.session.mu.Unlock()
	}()
	byType := map[cats.Type][]cats.Key{}
	for _, k := range keys {
		byType[k.Type] = append(byType[k.Type], k)
	}
	for t, keys := range byType {
		err := a.Cluster.Fetch(ctx, t, keys, func(key cats.Key, obj map[string]any, readErr error) error {
			return a.requeueRow(ctx, key, obj, readErr)
		})
		if err != nil && ctx.Err() == nil {
			a.session.cfg.Log.Warn("cannot refetch resources", "account", a.name, "type", string(t),
				"objects", len(keys), "error", err.Error())
		}
	}
}
