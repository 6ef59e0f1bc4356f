package group

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// This file implements journal.RollbackStore with the fake database.

func (b *fakeBridge) PutPreviousStates(ctx context.Context, states []store.PreviousState) error {
	return b.query(ctx, "PutPrevious", func() {
		for _, p := range states {
			if existing, found := b.previous[p.SecretName()]; !found {
				b.previous[p.SecretName()] = p
			} else if existing.Writer == p.Writer {
				existing.Encrypted = p.Encrypted
				b.previous[p.SecretName()] = existing
			}
		}
	})
}

func (b *fakeBridge) PreviousStates(ctx context.Context, id, account string) (list []store.PreviousState, err error) {
	err = b.query(ctx, "Previous", func() {
		for _, part := range []store.StatePart{store.BeforeChange, store.AfterChange} {
			if p, found := b.previous[store.PreviousState{RolloutID: id, Account: account,
				Part: part}.SecretName()]; found {
				p.Writer, p.RollbackPending = "", false
				list = append(list, p)
			}
		}
	})
	return list, err
}

func (*fakeBridge) PrunePreviousStates(context.Context, time.Duration, time.Duration, int64) error {
	return nil
}

func (b *fakeBridge) PendingRollbacks(ctx context.Context, successDelay time.Duration) ([]store.Rollout, error) {
	list, err := b.rows(ctx, "Pending", func(r *journalRow) bool {
		hasFailed := r.State == "stopped" || r.State == "interrupted"
		return r.State != "running" && (hasFailed || time.Since(r.updatedAt) > successDelay) &&
			b.previous[store.PreviousState{RolloutID: r.ID}.SecretName()].RollbackPending
	})
	for i, r := range list {
		list[i] = store.Rollout{ID: r.ID, Group: r.Group, State: r.State}
	}
	return list, err
}

func (b *fakeBridge) ClearPendingRollback(ctx context.Context, id string) error {
	return b.query(ctx, "Clear", func() {
		if p, found := b.previous[store.PreviousState{RolloutID: id}.SecretName()]; found {
			p.RollbackPending = false
			b.previous[p.SecretName()] = p
		}
	})
}

func (b *fakeBridge) AbandonedRollbacks(ctx context.Context, timeout time.Duration) ([]store.Rollout, error) {
	return b.rows(ctx, "Orphaned", func(r *journalRow) bool {
		return r.Verb == store.RollbackVerb && r.isUnfinished() && time.Since(r.updatedAt) > timeout
	})
}

func (b *fakeBridge) UnresolvedRollbacks(ctx context.Context) ([]store.Rollout, error) {
	return b.rows(ctx, "Unresolved", func(r *journalRow) bool {
		return r.Verb == store.RollbackVerb && (r.State == "running" || r.State == "stopped") &&
			strings.Contains(r.Plan, `"unresolved":true`)
	})
}

func (b *fakeBridge) ReviseRollback(ctx context.Context, c store.Rollout, previous string) (owned bool, err error) {
	err = b.query(ctx, "Revise", func() {
		if r := b.journal[c.ID]; r != nil && r.Owner == previous && r.State == "stopped" {
			r.Owner, r.Plan, owned = c.Owner, c.Plan, true
		}
	})
	return owned && err == nil, err
}

func (b *fakeBridge) RolloutsByID(ctx context.Context, ids []string) ([]store.Rollout, error) {
	return b.rows(ctx, "ByID", func(r *journalRow) bool { return slices.Contains(ids, r.ID) })
}

func (b *fakeBridge) ConcurrentRolloutsPage(ctx context.Context, objects []string, window time.Duration, afterID string,
	limit int) ([]store.Rollout, error) {
	list, err := b.ConcurrentRollouts(ctx, objects, window)
	list = slices.DeleteFunc(list, func(r store.Rollout) bool {
		return r.ID <= afterID || r.Verb == store.RollbackVerb
	})
	slices.SortFunc(list, func(a, b store.Rollout) int { return cmp.Compare(a.ID, b.ID) })
	return list[:min(limit, len(list))], err
}

func (b *fakeBridge) ReopenRollback(ctx context.Context, c store.Rollout, previousOwner string) (bool, error) {
	return b.update(ctx, "Reopen", c.ID, previousOwner, func(r *journalRow) bool {
		c = fitColumns(c)
		r.State, r.StopCode, r.StopReason, r.SaveSequence = "running", "", "", 0
		r.SupersededBy = ""
		r.Owner, r.Bridge, r.User, r.ExecutionHeader = c.Owner, c.Bridge, c.User, c.ExecutionHeader
		r.Plan, r.EncryptedDetail = c.Plan, c.EncryptedDetail
		return true
	})
}

func (b *fakeBridge) FindGroupObjects(ctx context.Context, group string, keys []string) ([]store.GroupObject, error) {
	list, err := b.GroupObjects(ctx, group, math.MaxInt)
	return slices.DeleteFunc(list, func(o store.GroupObject) bool { return !slices.Contains(keys, o.Object) }), err
}
