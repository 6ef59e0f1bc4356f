package query

import (
	"context"
	"regexp"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file finds the members that a poll of Orca or Deck does not have to read.
//
// A member is verified if the group's last rollout of the object found it healthy, its agent is connected, and its
// cached copy still has that rollout's change and is healthy. The cache can therefore only confirm the result of a
// live read. It never makes a member healthy by itself. Every other member is read live, and so is one verified member.

const (
	// VerifiedRolloutTTL is how long after the end of a rollout a pipeline may rely on its health checks. Reads outside
	// a pipeline only display a status, so they have no such limit.
	VerifiedRolloutTTL = time.Minute
	// verificationTimeout limits the database queries of one read. After that time, every member is read live.
	verificationTimeout = 5 * time.Second
)

// Cache gives access to the members' cached objects.
type Cache interface {
	// IsCurrent reports whether an account has a connected agent that, as far as is known, keeps its rows of a type up
	// to date.
	IsCurrent(account string, t cats.Type) bool
	// ReadRows calls found with the body of an object's row in each of the accounts that has such a row.
	ReadRows(ctx context.Context, accounts []string, key cats.Key, found func(account string, body []byte)) error
}

// verifiedMembers returns the members in which an object is known to be healthy, in the order of members. It returns
// none if the journal or the cache cannot be read.
func (q *Reader) verifiedMembers(ctx context.Context, group string, members []string, ref kube.Ref) []string {
	if q.Cache == nil || len(members) <= 1 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, verificationTimeout)
	defer cancel()
	objects, kind := q.healthyObjects(ctx, group, ref), cats.Type(kube.NormalizeKind(ref.Kind))
	verified := slices.DeleteFunc(slices.Clone(members), func(account string) bool {
		return objects[account].FingerprintAfter == nil || !q.Cache.IsCurrent(account, kind)
	})
	// Built-in kinds other than workloads, such as ConfigMaps, have no health that could differ between members.
	if len(verified) == 0 || ref.IsNativeKind() && !ref.IsWorkload() {
		return verified
	}
	confirmed, decoder := map[string]bool{}, &kube.SharedDecoder{}
	if err := q.Cache.ReadRows(ctx, verified, cats.Key{Type: kind, Scope: ref.Namespace, Name: ref.Name},
		func(account string, body []byte) {
			row, _ := decoder.Decode(body) // An invalid row has no object.
			confirmed[account] = q.isHealthyRow(account, row, objects[account])
		},
	); err != nil {
		return nil
	}
	return slices.DeleteFunc(verified, func(account string) bool { return !confirmed[account] })
}

// healthyObjects returns an object's record for each member in which the group's last rollout of the object found it
// healthy. It returns none unless that rollout has succeeded.
func (q *Reader) healthyObjects(ctx context.Context, group string, ref kube.Ref) map[string]history.TrackedObject {
	rows, err := q.Journal.RolloutsOfObject(ctx, group, ref.Key(), 1)
	if err != nil || len(rows) == 0 || !rollout.Outcome(rows[0].State).Succeeded() ||
		call.CallerOf(ctx).Execution != "" && rows[0].HeartbeatAge > VerifiedRolloutTTL {
		return nil
	}
	r, err := q.Journal.DecodeSharedRecord(ctx, rows[0])
	if err != nil {
		return nil
	}
	objects := map[string]history.TrackedObject{}
	for _, m := range r.State.Members {
		if t, tracked := r.Detail.Members[m.Name].FindObject(ref.Key()); tracked && m.Phase == rollout.Healthy {
			objects[m.Name] = t
		}
	}
	return objects
}

// isHealthyRow reports whether a member's cache row has a healthy object with the tracked change.
func (q *Reader) isHealthyRow(account string, row kube.Object, t history.TrackedObject) bool {
	object := row.NestedObject("attributes", "manifest")
	if object == nil || q.HealthPolicy.For(account).NeedsWholeObject(object) {
		return false
	}
	// A reduced row lacks most of the spec, but an unchanged generation proves that the spec is the same.
	got, want := object.ContentFingerprint(), t.FingerprintAfter
	hasSameGeneration := got.UID == want.UID && t.GenerationAfter > 0 && object.Generation() == t.GenerationAfter
	return (hasSameGeneration || want.Matches(got)) && want.Replicas == got.Replicas &&
		q.HealthPolicy.For(account).Assess(object, nil).State == health.Healthy
}

// readVerifiedMember reads an object from the first verified member. If it is healthy there, readVerifiedMember returns
// the response for all verified members. Otherwise, the cache is in doubt, and the caller must read every member.
func (q *Reader) readVerifiedMember(ctx context.Context, group string, members []string,
	op *linkv1.Operation) sharedResult {
	verified := q.verifiedMembers(ctx, group, members, kube.RefOf(op.GetGet()))
	if len(verified) == 0 {
		return sharedResult{}
	}
	a := q.Pool.Client(group).ForPolling().Read(ctx, verified[0], q.Checker.WithDiagnosis(verified[0], op))
	if !a.OK() || a.Truncated {
		return sharedResult{}
	}
	if r := q.Checker.Assess(a.Member, a.Outcome, a.Output); !r.IsAssessed() || r.State != health.Healthy {
		return sharedResult{}
	}
	return sharedResult{result: a, members: verified}
}

// sharedResult is the successful response of one member that stands for several members. The zero value stands for
// none.
type sharedResult struct {
	result  member.Result
	members []string
}

// objectEventsPattern matches the field selector with which Clouddriver lists the events of one object.
var objectEventsPattern = regexp.MustCompile(`^involvedObject\.name=([^,]+),involvedObject\.kind=([^,]+)$`)

// membersForList returns the members on which to run a list. Deck polls an object together with its events. Those come
// from the same members as the object's status: one verified member, and all members that are not verified.
func (q *Reader) membersForList(ctx context.Context, group string, members []string, list *linkv1.List) []string {
	match := objectEventsPattern.FindStringSubmatch(list.GetFieldSelector())
	if match == nil || len(list.GetKinds()) != 1 || kube.NormalizeKind(list.GetKinds()[0]) != "event" {
		return members
	}
	verified := q.verifiedMembers(ctx, group, members,
		kube.Ref{Kind: match[2], Namespace: list.GetNamespace(), Name: match[1]})
	return withoutNames(members, verified[min(1, len(verified)):])
}

// withoutNames returns the names that are not in omitted.
func withoutNames(names, omitted []string) []string {
	return slices.DeleteFunc(slices.Clone(names), sets.New(omitted...).Has)
}
