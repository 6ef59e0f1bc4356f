package query

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// This file names the members in the events of a group's object. Events are the only text that Deck shows for a stage
// that has not failed.

// createdPodPrefix starts the events from which Deck builds the link to a Job's logs. The pod's name must follow the
// first colon.
const createdPodPrefix = "Created pod"

// mergeEvents returns the events of all members, each with its member's name in the message.
func mergeEvents(results []member.Result) ([]byte, error) {
	items := []kube.Object{}
	if err := visitItems(results, func(account string, event kube.Object) {
		message := event.StringField("message")
		event["message"] = account + ": " + message
		if pod, found := strings.CutPrefix(message, createdPodPrefix+":"); found {
			event["message"] = createdPodPrefix + " in " + account + ":" + pod
		}
		items = append(items, event)
	}); err != nil {
		return nil, err
	}
	return kube.EncodeList(items)
}

// findPartialRollout returns the last rollout of an object if that rollout is partial, or else nil. Deck's read does
// not identify a stage, so no earlier rollout can be reported.
func (q *Reader) findPartialRollout(ctx context.Context, group string, ref kube.Ref) (r *journal.Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, verificationTimeout)
	defer cancel()
	rows, err := q.Journal.RolloutsOfObject(ctx, group, ref.Key(), 1)
	if err == nil && len(rows) == 0 { // The manifest may have had no namespace.
		rows, err = q.Journal.RolloutsOfObject(ctx, group, kube.Ref{Kind: ref.Kind, Name: ref.Name}.Key(), 1)
	}
	if err == nil && len(rows) > 0 && rollout.Outcome(rows[0].State) == rollout.Partial {
		r, err = q.Journal.DecodeRecord(ctx, rows[0])
	}
	return r, err
}

// partialRolloutNotices names the members that a partial rollout of an object skipped, or in which it failed.
func (q *Reader) partialRolloutNotices(ctx context.Context, group string, ref kube.Ref,
	application string) []*clouddriverv1.Health_Notice {
	r, err := q.findPartialRollout(ctx, group, ref)
	if err != nil {
		return []*clouddriverv1.Health_Notice{{Reason: "RolloutUnknown",
			Message: "The latest rollout of this resource cannot be read, so some clusters may not have its change."}}
	}
	if r == nil || !slices.ContainsFunc(r.State.Members, func(m rollout.Member) bool {
		_, tracked := r.Detail.Members[m.Name].FindObject(ref.Key())
		return tracked
	}) {
		return nil
	}
	notices := []*clouddriverv1.Health_Notice{{Reason: "PartialRollout",
		Message: fmt.Sprintf("The latest rollout of this resource succeeded in %d of %d clusters (rollout %s).",
			r.State.CountMembers(rollout.Healthy, rollout.Applied), len(r.State.Members), r.Row.ID)}}
	if !r.BelongsTo(application) {
		return notices
	}
	add := func(reason string, phase rollout.Phase) {
		// A member may have left the group, in which case the caller has not been authorized for it yet.
		members := slices.DeleteFunc(slices.Clone(r.State.Members), func(m rollout.Member) bool {
			return m.Phase != phase || q.Directory.Authorize(ctx, registry.ActionRead, m.Name) != nil
		})
		for _, line := range rollout.LimitReasons(rollout.SummarizeReasons(members), maxStatusReasons) {
			notices = append(notices, &clouddriverv1.Health_Notice{Reason: reason, Message: line})
		}
	}
	add("ClusterFailed", rollout.Failed)
	add("ClusterSkipped", rollout.Skipped)
	return notices
}

// addNotices adds the notices for Deck to the status of a group's object.
func (q *Reader) addNotices(ctx context.Context, group string, ref kube.Ref, s *mergedStatus) {
	notices := q.partialRolloutNotices(ctx, group, ref, s.application)
	if len(s.disconnected) > 0 {
		notices = append(notices, &clouddriverv1.Health_Notice{Reason: "AgentDisconnected",
			Message: "The current state is unknown in " + rollout.FormatNames(s.disconnected) + "."})
	}
	if len(notices) > 0 {
		s.health = cmp.Or(s.health, &clouddriverv1.Health{})
		s.health.Notices = notices
	}
}
