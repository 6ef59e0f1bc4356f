package resync

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// Tracker holds the running resyncs of one session, whose lock guards it. The zero value has none.
type Tracker struct {
	byAccount map[string]*request
	// lastRelistID is the ID of the last linkv1.Relist frame.
	lastRelistID uint64
}

func (t *Tracker) begin(now time.Time, machine *link.Bridge, account, kind string) (*request, error) {
	if t.byAccount[account] != nil {
		return nil, ErrInProgress
	}
	if t.byAccount == nil {
		t.byAccount = map[string]*request{}
	}

	t.lastRelistID++
	r := &request{kind: resolveKind(kind, machine.ComparedTypes(account)), relistID: t.lastRelistID,
		done: make(chan struct{}), pendingRowGroups: map[cats.Group]*adminv1.ResyncedGroup{}}
	t.byAccount[account] = r
	relist := &linkv1.Relist{Account: account, Id: r.relistID, Type: r.kind,
		TimeoutMs: uint32(relistTimeout.Milliseconds())}
	if !machine.Relist(now, relist) {
		t.beginComparison(now, machine, account, r)
	}
	return r, nil
}

// Continue begins the comparison of the resync that is waiting for relisted, if there is one.
func (t *Tracker) Continue(now time.Time, machine *link.Bridge, relisted *linkv1.Relisted) {
	r := t.byAccount[relisted.GetAccount()]
	isWaiting := r != nil && r.relistID != 0
	if isWaiting && r.relistID == relisted.GetId() {
		r.relisted = relisted
		t.beginComparison(now, machine, relisted.GetAccount(), r)
	}
}

// IsComparing reports whether a resync waits for the comparison of a row group.
func (t *Tracker) IsComparing(account string, g *linkv1.Group) bool {
	r := t.byAccount[account]
	return r != nil && r.pendingRowGroups[catslink.RowGroupFromProto(g)] != nil
}

// beginComparison requests a comparison of the resync's row groups.
func (t *Tracker) beginComparison(now time.Time, machine *link.Bridge, account string, r *request) {
	r.relistID = 0
	groups := machine.Recheck(now, account, r.kind)
	skipped := skippedTypes(r.relisted)
	for _, g := range groups {
		if skipped[g.GetType()] || skipped[g.GetRelType()] {
			continue
		}
		// The changes from a list reach the database before the comparison, which therefore cannot see them.
		changed := g.GetRelType() == "" && slices.Contains(r.relisted.GetChangedTypes(), g.GetType())
		r.pendingRowGroups[catslink.RowGroupFromProto(g)] = &adminv1.ResyncedGroup{Kind: g.GetType(),
			LinkedKind: g.GetRelType(), Differed: changed}
	}
	switch {
	case len(groups) == 0 && len(r.relisted.GetFailures()) == 0:
		t.finish(account, kindNotCachedError(r.kind, machine.ComparedTypes(account)))
	case len(r.pendingRowGroups) == 0:
		t.finish(account, nil)
	}
}

// abort ends a resync that no caller waits for anymore. The lists and the comparison continue.
func (t *Tracker) abort(now time.Time, machine *link.Bridge, account string, r *request, err error) {
	if t.byAccount[account] != r {
		return
	}
	if r.relistID != 0 {
		machine.Recheck(now, account, r.kind)
	}
	t.finish(account, err)
}

// finish completes the account's resync, if there is one.
func (t *Tracker) finish(account string, err error) {
	if r := t.byAccount[account]; r != nil {
		delete(t.byAccount, account)
		r.err = err
		close(r.done)
	}
}

// Observe applies an event to the account's resync, if there is one.
func (t *Tracker) Observe(n link.Note) {
	r := t.byAccount[n.Account]
	if r == nil {
		return
	}
	key := catslink.RowGroupFromProto(n.Group)
	g := r.pendingRowGroups[key]
	switch {
	case n.What == link.NoteDetached || n.What == link.NoteWithdrawn:
		t.finish(n.Account, ErrDetached)
	case g == nil:
	case n.What == link.NoteDiffers:
		g.Differed = true
	case n.What == link.NoteChecked:
		g.GaveUp = n.Reason != "agreed"
		r.results = append(r.results, g)
		delete(r.pendingRowGroups, key)
		if len(r.pendingRowGroups) == 0 {
			t.finish(n.Account, nil)
		}
	}
}
