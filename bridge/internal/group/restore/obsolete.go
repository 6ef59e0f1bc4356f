package restore

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file finds the recorded changes that make an incomplete rollback obsolete. A resumed rollback finds all other
// changes in the live objects.

const operationPageSize = 1000

// OperationStore is the operation history. It is implemented by store.Store.
type OperationStore interface {
	MutatingOperations(ctx context.Context, f store.OperationFilter,
		after store.OperationCursor) ([]store.Operation, error)
}

// reviewer examines an incomplete rollback without owning its row.
type reviewer struct {
	*rollbackRun

	// replacements maps a member and the key of an object to the name of a later change of that object.
	replacements map[[2]string]string
	// isOtherRunning is true while another rollout of the same objects is running.
	isOtherRunning bool
	// isBusy is the set of members in which a later rollout is about to be rolled back.
	isBusy map[string]bool
	// otherRollbacks has the rollbacks that members need in addition to this one, by the ID of their rollout.
	otherRollbacks map[string]*rollback.Report
}

// findLaterChanges reads the journal, and the operation history of the available members.
func (r *reviewer) findLaterChanges(ctx context.Context, available []string) error {
	r.replacements, r.isBusy = map[[2]string]string{}, map[string]bool{}
	for _, name := range available {
		if err := r.addDirectDeploys(ctx, name); err != nil {
			return err
		}
	}
	r.otherRollbacks = map[string]*rollback.Report{"": nil}
	for _, m := range r.existing.Summary.Rollback.Members {
		if _, isLoaded := r.otherRollbacks[m.OtherRolloutID]; !isLoaded {
			other, err := r.Journal.FindRecord(ctx, journal.RollbackID(m.OtherRolloutID))
			if err != nil {
				return err
			}
			r.otherRollbacks[m.OtherRolloutID] = cmp.Or(other, &journal.Record{}).Summary.Rollback
		}
	}
	return r.forEachOtherRollout(ctx, r.addRollout)
}

func (r *reviewer) addRollout(other *journal.Record) {
	r.isOtherRunning = r.isOtherRunning || other.Row.State == string(rollout.Running)
	// A sync from before the rollback has copied the target's change, and does not replace that change.
	if other.Row.StartedAt <= r.target.Row.StartedAt || !journal.Replaces(other.Row.Verb, r.target.Row.Verb) ||
		other.Row.Verb == journal.SyncVerb && other.Row.StartedAt < r.existing.Row.StartedAt {
		return
	}
	isRollbackDue := other.Rollback == nil && other.Detail.AutoRollback && journal.NeedsRollback(other.Row)
	undone := map[string]rollback.MemberResult{}
	for _, m := range cmp.Or(other.Rollback, &rollback.Report{}).Members {
		undone[m.Name] = m
	}
	for _, m := range other.State.Members {
		switch u := undone[m.Name]; {
		case !m.Changed || u.IsRestored():
		case isRollbackDue || u.IsWaiting || u.State == rollback.MemberPending:
			r.isBusy[m.Name] = true
		case other.State.Outcome.Succeeded() && m.Phase != rollout.Failed:
			for key := range other.Detail.ClaimedObjects {
				// Each member of a sync has its own plan.
				_, found := other.Detail.Members[m.Name].FindObject(key)
				if found || other.Row.Verb != journal.SyncVerb {
					r.replacements[[2]string{m.Name, key}] = "the newer rollout " + other.Row.ID
				}
			}
		}
	}
}

// addDirectDeploys adds the deploys through a member's own account since the rollback started. The live object does not
// show a deploy of the target's own version.
func (r *reviewer) addDirectDeploys(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	filter := store.OperationFilter{Account: name, Limit: operationPageSize}
	for cursor := (store.OperationCursor{StartedAt: r.existing.Row.StartedAt, ID: "0"}); ; {
		page, err := r.Operations.MutatingOperations(ctx, filter, cursor)
		for _, op := range page {
			cursor = store.OperationCursor{StartedAt: op.Started, ID: op.ID}
			words := strings.Fields(op.Target) // The form is "[NAMESPACE/]KIND NAME".
			if op.Group != "" || op.Outcome != "succeeded" || op.Verb != "apply" && op.Verb != "replace" ||
				len(words) < 2 {
				continue
			}
			ref := plan.Ref{Kind: words[0], Name: words[1]}
			if namespace, kind, found := strings.Cut(ref.Kind, "/"); found {
				ref.Namespace, ref.Kind = namespace, kind
			}
			r.replacements[[2]string{name, ref.Key()}] = "a direct deploy (operation " + op.ID + ")"
		}
		if err != nil || len(page) < operationPageSize {
			return err
		}
	}
}

// replacedBy names a later change of the target's objects in a member. It returns "" if there is none, or if a workload
// still has the target's version. A ReplicaSet does not count as such a workload, because its successor has a new name.
func (r *reviewer) replacedBy(name string) (change string) {
	find := func(key string) string { return r.replacements[[2]string{name, key}] }
	for key, o := range r.target.Detail.Members[name].Clone().Objects {
		if o.Ref.IsController() && !o.Ref.HasKind("replicaSet") && find(key) == "" && find(o.Ref.Key()) == "" {
			return ""
		}
	}
	for _, key := range slices.Sorted(maps.Keys(r.target.Detail.ClaimedObjects)) {
		change = cmp.Or(change, find(key))
	}
	return change
}
