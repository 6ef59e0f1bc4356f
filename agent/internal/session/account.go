package session

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// account is the sink of one account's cluster. Its fields are guarded by Session.mu.
type account struct {
	Account

	session *Session
	name    string
	// cancel ends the watching of its cluster, which was started, and watched then; gone: another one serves the
	// account now, or none.
	cancel   context.CancelFunc
	watchCtx context.Context
	removed  bool
	standby  standbyState
	// told: the cluster has said which kinds are watched.
	kindsReported bool
	// live tells for each kind that is watched whether its records are complete.
	live map[cats.Type]bool
	// dropped kinds are not watched, though the API server has them.
	dropped map[cats.Type]bool
	// mending: objects are being read whose rows have come to be written because a row of the same folded name has
	// left. What could not be read is tried again at mendAt, more rarely each time.
	refetching    bool
	nextRefetchAt time.Time
	refetchDelay  time.Duration
}

// maximumMendPause bounds the pause between reading the same objects again.
const maxRefetchDelay = 5 * time.Minute

// lockWithRoom waits until the outbox has room. Unless it returns an error, Session.mu is held.
func (a *account) lockWhenOutboxHasSpace(ctx context.Context) error {
	s := a.session
	for {
		s.mu.Lock()
		if a.removed {
			s.mu.Unlock()
			return errAccountRemoved
		}
		if s.machine.Room(a.name) {
			return nil
		}
		changed, since := s.changed, time.Now()
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		s.metrics.observeBlocked(since)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

var _ cluster.BoundedSink = (*account)(nil)

// AwaitRoom implements cluster.BoundedSink.
func (a *account) AwaitRoom(ctx context.Context) error {
	if err := a.lockWhenOutboxHasSpace(ctx); err != nil {
		return err
	}
	a.session.mu.Unlock()
	return nil
}

// edit changes records and machine together. It waits for room first. read is when what changes was read from the
// cluster's watch; zero: it was not.
func (a *account) updateRecords(ctx context.Context, readAt time.Time, change func() ([]cats.Change, error)) error {
	if err := a.lockWhenOutboxHasSpace(ctx); err != nil {
		return err
	}
	s, start := a.session, time.Now()
	changes, err := change()
	if len(changes) > 0 {
		s.machine.PutRead(a.name, catslink.Changes(changes), readAt)
		s.collectActions()
	}
	s.mu.Unlock()
	s.metrics.renderLoop.Since(start)
	if len(changes) > 0 {
		wake.Up(s.wakeInventory)
	}
	return err
}

// step feeds the machine, unless another one has taken over the account's name.
func (a *account) step(feed func(now time.Time)) {
	a.session.step(func(now time.Time) {
		if !a.removed {
			feed(now)
		}
	})
}

// now changes records and machine together, without waiting: for what ends a listing or a kind.
func (a *account) updateRecordsNoWait(change func(now time.Time) []cats.Change, after func(now time.Time)) {
	a.step(func(now time.Time) {
		if changes := change(now); len(changes) > 0 {
			a.session.machine.Put(a.name, catslink.Changes(changes))
		}
		after(now)
	})
}

// Begin implements cluster.Sink.
func (a *account) Begin(t cats.Type) {
	a.step(func(time.Time) {
		a.Records.Begin(t)
		a.live[t] = false
		delete(a.dropped, t)
		a.session.machine.NotLive(a.name, string(t))
		a.updateLogicalTypes(time.Time{})
	})
}

// Put implements cluster.Sink.
func (a *account) Put(ctx context.Context, obj map[string]any) error {
	var renderErr error
	err := a.updateRecords(ctx, time.Now(), func() (changes []cats.Change, _ error) {
		changes, renderErr = a.Records.Put(obj)
		if len(changes) == 0 && renderErr == nil {
			a.session.metrics.objectsUnchanged.Inc()
		}
		return changes, nil
	})
	if errors.Is(renderErr, cats.ErrTooMany) {
		a.session.cfg.Log.Warn("resource is cached without some of its relationships", "account", a.name,
			"error", renderErr.Error())
	} else if renderErr != nil {
		// The object's earlier row stays, the rest of the kind goes on.
		a.session.cfg.Log.Warn("cannot convert resource for the cache", "account", a.name, "error", renderErr.Error())
	}
	return err
}

// Delete implements cluster.Sink.
func (a *account) Delete(ctx context.Context, key cats.Key) error {
	return a.updateRecords(ctx, time.Now(), func() ([]cats.Change, error) { return a.Records.Delete(key), nil })
}

// Live implements cluster.Sink.
func (a *account) Live(t cats.Type) {
	a.updateRecordsNoWait(func(time.Time) []cats.Change { return a.Records.End(t) }, func(now time.Time) {
		a.live[t] = true
		a.session.machine.Live(now, a.name, string(t))
		a.updateLogicalTypes(now)
	})
}

// Drop implements cluster.Sink.
func (a *account) Drop(t cats.Type, reason string) {
	a.updateRecordsNoWait(func(time.Time) []cats.Change { return a.Records.Drop(t) }, func(now time.Time) {
		delete(a.live, t)
		a.dropped[t] = true
		a.session.machine.Dropped(now, a.name, string(t))
		a.updateLogicalTypes(now)
	})
	a.session.cfg.Log.Warn("kind is not cached", "account", a.name, "type", string(t), "reason", reason)
}

// Watches implements cluster.Sink.
func (a *account) Watches(types []cats.Type) {
	a.step(func(now time.Time) {
		a.kindsReported = true
		// A kind that was only said to be possible leaves without a word.
		maps.DeleteFunc(a.live, func(t cats.Type, _ bool) bool { return !slices.Contains(types, t) })
		names := []string{string(cats.Applications), string(cats.Clusters)}
		for _, t := range types {
			names = append(names, string(t))
			// One that was dropped, because it may not be listed say, is complete until its next listing begins.
			if _, known := a.live[t]; !known && !a.dropped[t] {
				a.live[t] = false
			}
		}
		a.session.machine.Watches(a.name, names)
		a.updateLogicalTypes(now)
	})
}

// logical tells whether applications and clusters are complete: they are when every kind is that makes them exist. A
// custom one does not, and may be one that nobody can list for ever: the webhook that converts it is gone, and its
// definition is not.
func (a *account) updateLogicalTypes(now time.Time) {
	complete := a.kindsReported
	for kind, live := range a.live {
		complete = complete && (live || !kind.Native())
	}
	for _, t := range []cats.Type{cats.Applications, cats.Clusters} {
		if complete {
			a.session.machine.Live(now, a.name, string(t))
		} else {
			a.session.machine.NotLive(a.name, string(t))
		}
	}
}

// Facts implements cluster.Sink.
func (a *account) Facts(facts *linkv1.Facts) {
	a.step(func(time.Time) { a.session.machine.SetFacts(facts) })
}

// render puts an object's row again, because the tables lack it. What is not there any more, or not readable, needs
// nothing: the watch tells of a change, and the next comparison of the rest.
func (a *account) render(ctx context.Context, _ cats.Key, obj map[string]any, readErr error) error {
	if readErr != nil {
		return nil //nolint:nilerr // see above
	}
	return a.updateRecords(ctx, time.Time{}, func() ([]cats.Change, error) { return a.Records.Render(obj) })
}

// missing returns the keys of rows that must be written and whose bodies are not known, unless they are being read
// already or were a short while ago.
func (a *account) keysToRefetch(now time.Time) []cats.Key {
	a.session.mu.Lock()
	defer a.session.mu.Unlock()
	if a.refetching || now.Before(a.nextRefetchAt) {
		return nil
	}
	keys := a.Records.Missing()
	if len(keys) == 0 {
		a.refetchDelay = 0
		return nil
	}
	a.refetching = true
	a.refetchDelay = min(max(2*a.refetchDelay, time.Second), maxRefetchDelay)
	a.nextRefetchAt = now.Add(a.refetchDelay)
	return keys
}

// mend reads objects and puts them.
func (a *account) refetch(ctx context.Context, keys []cats.Key) {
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
			return a.render(ctx, key, obj, readErr)
		})
		if err != nil && ctx.Err() == nil {
			a.session.cfg.Log.Warn("cannot refetch resources", "account", a.name, "type", string(t),
				"objects", len(keys), "error", err.Error())
		}
	}
}
