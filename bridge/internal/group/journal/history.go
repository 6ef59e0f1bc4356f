package journal

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// This file converts the journal and the operation history to the events of package history. The number of statements
// depends on the number of events, not on the number of objects.

const (
	// maxHistoryRollouts limits the earlier rollouts of an object that are read.
	maxHistoryRollouts = 50
	// rolloutPageSize and operationPageSize limit the rows that are in memory at the same time.
	rolloutPageSize, operationPageSize = 25, 1000
)

func newSource(row store.Rollout, report *rollback.Report) *history.Source {
	start, r := time.UnixMilli(row.StartedAt), Record{Row: row}
	stage, _ := SplitExecutionHeader(row.ExecutionHeader)
	return &history.Source{ID: row.ID, Group: row.Group, Description: Describe(row), Action: history.ActionOf(row.Verb),
		Outcome: rollout.Outcome(row.State), StartedAt: start, EndedAt: start.Add(row.Age - row.HeartbeatAge),
		Age: row.Age, HasStarted: row.StartedWaveCount > 0, IsInterruptedSync: IsInterruptedSync(row), Rollback: report,
		Pipeline: row.PipelineExecutionID, Stage: stage, SupersededBy: row.SupersededBy,
		// A rollout without a recent heartbeat can be resumed, unless it has a stop request.
		MayContinue: r.IsRunning() || row.State == string(rollout.Running) && row.StopReason == ""}
}

// Event returns the rollout as an event with the given rollback, which may be nil.
func (r *Record) Event(report *rollback.Report) *history.Event {
	e := &history.Event{Source: newSource(r.Row, report), State: r.State, WriteSet: r.Detail.WriteSet,
		Details: r.Detail.Members, Selection: r.Detail.Selection, ChangedAnything: r.ChangedAnything(),
		ChangesManifests: r.Detail.ObjectsMarkedOutdated,
		UndoReleasesBack: r.Detail.UndoReleasesBack, KeepsPodTemplates: r.Detail.KeepsPodTemplates,
		IsRollbackDue: report == nil && r.Detail.AutoRollback && NeedsRollback(r.Row)}
	if r.Detail.WriteSet == nil && r.Row.EncryptedDetail == nil { // Without a detail, only the main object is known.
		e.WriteSet = map[string]string{r.Row.TargetKey: ""}
	}
	return e
}

// listRollouts runs a query, and returns its rows with their rollbacks.
func (j *Journal) listRollouts(ctx context.Context,
	query func(context.Context) ([]store.Rollout, error)) ([]store.Rollout, map[string]*rollback.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	rows, err := query(ctx)
	if err != nil {
		return nil, nil, err
	}
	rollbacks, err := j.FindRollbacks(ctx, rows)
	return rows, rollbacks, err
}

// ListSources returns the rollouts of a pipeline in a group, newest first. Without a pipeline, it returns the group's
// recent rollouts.
func (j *Journal) ListSources(ctx context.Context, group, pipeline string) (sources []*history.Source, err error) {
	rows, rollbacks, err := j.listRollouts(ctx, func(ctx context.Context) ([]store.Rollout, error) {
		if pipeline != "" {
			return j.PipelineRollouts(ctx, group, pipeline)
		}
		return j.RecentRollouts(ctx, group, MaxRollbackCandidates)
	})
	for _, row := range rows {
		sources = append(sources, newSource(row, rollbacks[row.ID]))
	}
	return sources, err
}

// VisitSources calls visit with the event of each source, until visit returns false.
func (j *Journal) VisitSources(ctx context.Context, sources []*history.Source, visit func(*history.Event) bool) error {
	for _, s := range sources {
		if r, err := j.FindRecord(ctx, s.ID); err != nil || r != nil && !visit(r.Event(s.Rollback)) {
			return err
		}
	}
	return nil
}

// VisitLatest calls visit with at least the latest depth rollouts of each object, newest first, until visit returns
// false. An empty group stands for all groups.
func (j *Journal) VisitLatest(ctx context.Context, group string, objects []history.Object, depth int,
	visit func(*history.Event) bool) error {
	open, counts := map[string]string{}, map[string]int{}
	for _, o := range objects {
		for _, key := range o.LookupKeys() {
			open[key] = ""
		}
	}
	var last store.Rollout
	for limit := min(depth, rolloutPageSize); len(open) > 0; {
		rows, rollbacks, err := j.listRollouts(ctx, func(ctx context.Context) ([]store.Rollout, error) {
			return j.RolloutsOfObjects(ctx, group, slices.Sorted(maps.Keys(open)), last, limit)
		})
		if err != nil {
			return err
		}
		for _, last = range rows {
			r, err := j.DecodeSharedRecord(ctx, last)
			if err != nil { // The encryption key may have been retired. The rollout may then have any of the objects.
				last.EncryptedDetail = nil
				if r, err = j.DecodeRecord(ctx, last); err != nil {
					return err
				}
				r.Detail.WriteSet = maps.Clone(open)
			}
			if !visit(r.Event(rollbacks[last.ID])) {
				return nil
			}
			for key := range r.Detail.WriteSet {
				if counts[key]++; counts[key] == depth {
					delete(open, key)
				}
			}
		}
		if len(rows) < limit {
			break
		}
	}
	return nil
}

// VisitRollouts calls visit with the recent rollouts of objects in any group, in no particular order.
func (j *Journal) VisitRollouts(ctx context.Context, group string, objects []history.Object,
	visit func(*history.Event)) error {
	isVisited := map[string]bool{}
	visitOnce := func(e *history.Event) bool {
		if !isVisited[e.ID] {
			visit(e)
		}
		isVisited[e.ID] = true
		return true
	}
	// Query this group separately, because the rollouts of busy groups could hide its rollouts.
	for _, name := range []string{group, ""} {
		if err := j.VisitLatest(ctx, name, objects, maxHistoryRollouts, visitOnce); err != nil {
			return err
		}
	}
	return nil
}

// LoadTimeline returns the rollouts of an object that include any of the members.
//
// A rejected rollout is included only if it belongs to the caller's pipeline. The pipeline's rollback stage then sees
// that its deploy changed nothing, and does not undo an earlier, successful deploy.
func (j *Journal) LoadTimeline(ctx context.Context, group string, members []string,
	ref kube.Ref) (history.Timeline, error) {
	return j.LoadUndoTimeline(ctx, group, members, ref, "")
}

// LoadUndoTimeline is like LoadTimeline, but also includes the releases that an undo has stopped before their first
// wave. That undo would otherwise withdraw a second release.
func (j *Journal) LoadUndoTimeline(ctx context.Context, group string, members []string, ref kube.Ref,
	undoID string) (history.Timeline, error) {
	t, pipeline := history.Timeline{Object: history.Object{Ref: ref}}, PipelineID(call.CallerOf(ctx).Execution)
	isInMember := func(c history.Change) bool { return slices.Contains(members, c.Member.Name) }
	err := j.VisitRollouts(ctx, group, []history.Object{t.Object}, func(e *history.Event) {
		changes := e.Changes(t.Object)
		isInPipeline := pipeline != "" && e.Pipeline == pipeline
		isStoppedByUndo := undoID != "" && e.SupersededBy == undoID
		isStoppedRelease := isStoppedByUndo && slices.ContainsFunc(changes, history.Change.IsRelease)
		isVisible := e.Outcome != rollout.Rejected || isInPipeline || isStoppedRelease
		if isVisible && slices.ContainsFunc(changes, isInMember) {
			t.Events = append(t.Events, e)
		}
	})
	slices.SortStableFunc(t.Events, func(a, b *history.Event) int { return b.StartedAt.Compare(a.StartedAt) })
	return t, err
}

// FindUnfinished returns the rollout that the caller's stage with a dynamic target finishes, or nil. key is the stage's
// history.Selection.Key.
func (j *Journal) FindUnfinished(ctx context.Context, group string, members []string,
	key string) (*history.Event, error) {
	execution := call.CallerOf(ctx).Execution
	rerun := history.Rerun{Members: members, Pipeline: PipelineID(execution)}
	rerun.Stage, _ = SplitExecutionHeader(store.TruncateExecutionHeader(execution))
	var last store.Rollout
	for {
		rows, rollbacks, err := j.listRollouts(ctx, func(ctx context.Context) ([]store.Rollout, error) {
			return j.RolloutsOfObjects(ctx, group, []string{key}, last, rolloutPageSize)
		})
		if err != nil {
			return nil, err
		}
		for _, last = range rows {
			r, err := j.DecodeRecord(ctx, last)
			if err != nil {
				return nil, err
			}
			if !rerun.Add(r.Event(rollbacks[last.ID])) {
				return rerun.Unfinished, nil
			}
		}
		if len(rows) < rolloutPageSize {
			return rerun.Unfinished, nil
		}
	}
}

// LoadLaterChanges reads the rollouts that are running or have ended within the age of the scope's target. It skips the
// rollouts of other groups that share no member with the target.
func (j *Journal) LoadLaterChanges(ctx context.Context, scope history.RollbackScope) (*history.LaterChanges, error) {
	later, target := history.NewLaterChanges(scope), scope.Target
	for afterID, start := "", time.Now(); ; {
		rows, rollbacks, err := j.listRollouts(ctx, func(ctx context.Context) ([]store.Rollout, error) {
			return j.ConcurrentRolloutsPage(ctx, later.Keys(), target.Age+time.Since(start), afterID, rolloutPageSize)
		})
		for _, row := range rows {
			if afterID = row.ID; row.ID == target.ID || row.Group != target.Group && !mayShareMember(row, target) {
				continue
			}
			r, err := j.DecodeRecord(ctx, row)
			if err != nil {
				return nil, err
			}
			later.Add(r.Event(rollbacks[row.ID]))
		}
		if err != nil || len(rows) < rolloutPageSize {
			return later, err
		}
	}
}

// mayShareMember reports whether a rollout may include a member of an event.
func mayShareMember(row store.Rollout, e *history.Event) bool {
	var summary struct {
		Waves [][]string `json:"waves"`
	}
	return json.Unmarshal([]byte(row.Plan), &summary) != nil ||
		sets.New(slices.Concat(summary.Waves...)...).HasAny(e.State.ParticipantNames()...)
}

// VisitOperations calls visit with each operation through a member's own account that may have changed an object.
func (j *Journal) VisitOperations(ctx context.Context, member string, since time.Time,
	visit func(*history.Event)) error {
	filter := store.OperationFilter{Account: member, Limit: operationPageSize}
	for cursor := (store.OperationCursor{StartedAt: since.UnixMilli(), ID: "0"}); ; { // A cursor needs an ID.
		queryCtx, cancel := context.WithTimeout(ctx, QueryTimeout)
		page, err := j.MutatingOperations(queryCtx, filter, cursor)
		cancel()
		for _, op := range page {
			cursor = store.OperationCursor{StartedAt: op.Started, ID: op.ID}
			if op.Group == "" && op.MayHaveEffect() {
				visit(newOperationEvent(op))
			}
		}
		if err != nil || len(page) < operationPageSize {
			return err
		}
	}
}

func newOperationEvent(op store.Operation) *history.Event {
	start := time.UnixMilli(op.Started)
	e := &history.Event{WriteSet: map[string]string{}, ChangedAnything: true,
		State: rollout.State{Members: []rollout.Member{{Name: op.Account, Changed: true}}},
		Source: &history.Source{ID: op.ID, Action: history.ActionOf(op.Verb), Outcome: rollout.Stopped,
			StartedAt: start, EndedAt: start.Add(op.Duration),
			Description: fmt.Sprintf("operation %s (%s) through the account", op.ID, op.Verb)}}
	if op.HasSucceeded() {
		e.Outcome = rollout.Complete
	}
	for key := range strings.FieldsFuncSeq(op.ObjectKeys, func(r rune) bool { return r == '\n' }) {
		e.WriteSet[key] = ""
	}
	return e
}
