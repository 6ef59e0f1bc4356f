package group

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/bridge/internal/operations/annotations"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file runs "fairlead diff", which previews a deploy without starting a rollout. It also has the parts that a
// preview shares with a drift check.

const (
	// comparisonTimeout limits a whole preview or drift check.
	comparisonTimeout = 10 * time.Minute
	// maxPreviewManifests limits the manifests in one preview.
	maxPreviewManifests = 1000
)

// ErrInvalidManifests is the error for manifests that cannot be deployed to any account.
var ErrInvalidManifests = errors.New("invalid manifests")

// DiffAccount returns what a pipeline that deploys the manifests would change in an ordinary account. namespace applies
// to the manifests that have none. The report has confidential values (diff.Privileged).
func (g *Groups) DiffAccount(ctx context.Context, account string, manifests []byte, namespace string) (*diff.Report,
	error) {
	return g.preview(ctx, &groupspec.Spec{}, []string{account}, manifests, namespace)
}

// DiffGroup is like DiffAccount, for all members of a group.
func (g *Groups) DiffGroup(ctx context.Context, name string, manifests []byte, namespace string) (*diff.Report, error) {
	spec, members, err := g.resolveGroup(name)
	if err != nil {
		return nil, err
	}
	if spec == nil {
		return nil, fmt.Errorf("group %q: %w", name, ErrNoGroup)
	}
	return g.preview(call.WithGroup(ctx, name), spec, members, manifests, namespace)
}

func (g *Groups) preview(ctx context.Context, spec *groupspec.Spec, members []string, manifests []byte,
	namespace string) (*diff.Report, error) {
	op := &linkv1.Operation{
		Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifests, Namespace: namespace}},
	}
	if err := validatePreview(op); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidManifests, err)
	}
	plans, err := g.planMembers(ctx, spec, members, []*linkv1.Operation{op}, rand.Text())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidManifests, err)
	}
	return g.compareMembers(ctx, diffCommand, members, func(c *memberComparison) {
		if p := plans[c.member]; p.planningFailed() {
			c.problem = p.problem.Reason
		} else if err := g.validateScope(c.ctx, c.member, p.Plan); err != nil {
			c.problem = err.Error()
		} else {
			c.previewPlan(p.Plan)
		}
	})
}

func validatePreview(op *linkv1.Operation) error {
	manifests, err := plan.DecodeManifests(op.GetApply().GetManifests())
	switch {
	case err != nil:
		return err
	case len(manifests) == 0 || len(manifests) > maxPreviewManifests:
		return fmt.Errorf("found %d manifests; specify between 1 and %d", len(manifests), maxPreviewManifests)
	}
	namespace, seen := op.GetApply().GetNamespace(), map[string]bool{}
	for _, manifest := range manifests {
		ref, key := manifest.Ref(), manifest.Ref()
		key.Namespace = cmp.Or(ref.Namespace, namespace)
		switch {
		case manifest.StringField("apiVersion") == "":
			return fmt.Errorf("%.300q has no apiVersion", ref)
		case ref.Name == "" && manifest.NestedObject("metadata").StringField("generateName") == "":
			return fmt.Errorf("a manifest of kind %.253q has no metadata.name", manifest.StringField("kind"))
		case namespace != "" && key.Namespace != namespace:
			return fmt.Errorf("%.300q is in namespace %.63q, not in %.63q; omit --namespace or change the manifest", ref,
				ref.Namespace, namespace)
		case ref.Name != "" && seen[key.Key()]:
			return fmt.Errorf("%.300q is defined more than once; remove one of the manifests", ref)
		}
		seen[key.Key()] = true
	}
	return annotations.ValidateOperations(op)
}

// memberComparison is a preview or a drift check of one member. It only reads and runs dry runs.
type memberComparison struct {
	ctx    context.Context
	groups *Groups
	member string
	// lists caches the objects of a kind in a namespace.
	lists   map[plan.Ref][]plan.Object
	results []resourceResult
	// problem is why the member cannot be compared. If it is set, the results are discarded.
	problem string
}

type resourceResult struct {
	ref    plan.Ref
	result diff.Result
}

// compareMembers calls compare for each member, and folds the results. command is the label for the metric.
func (g *Groups) compareMembers(ctx context.Context, command string, members []string,
	compare func(*memberComparison)) (*diff.Report, error) {
	timeoutCtx, cancel := context.WithTimeout(call.WithPreview(ctx), comparisonTimeout)
	defer cancel()
	var mu sync.Mutex
	collector := diff.Collector{Audience: diff.Privileged}
	forEachMember(members, func(_ int, member string) {
		c := &memberComparison{ctx: timeoutCtx, groups: g, member: member, lists: map[plan.Ref][]plan.Object{}}
		compare(c)
		mu.Lock()
		defer mu.Unlock()
		if c.problem != "" {
			collector.AddNotCompared(member, c.problem)
			return
		}
		for _, r := range c.results {
			collector.Add(member, r.ref, r.result)
		}
	})
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	report := collector.Report()
	g.comparisons.record(command, report)
	return report, nil
}

// failure returns the unknown result for a failed operation. If no later operation can succeed either, it also sets
// c.problem. If secret is true, the result omits the cluster's message.
func (c *memberComparison) failure(a memberResult, secret bool) diff.Result {
	r := diff.Result{Action: diff.Unknown, Note: a.errorMessage(nil)}
	switch failures := a.outcome.GetFailures(); {
	case c.ctx.Err() != nil:
		c.problem = "timed out after " + comparisonTimeout.String()
	case a.isDisconnected():
		c.problem = r.Note
		if errors.As(a.err, new(*operations.DisconnectedError)) { // Its message differs for each member.
			c.problem = noteDisconnected
		}
	case len(failures) == 0:
	case failures[0].GetCause() == linkv1.Failure_CAUSE_UNREACHABLE:
		c.problem = "the agent cannot reach the API server"
	case secret:
		r.Note = redact.FailureMessage(failures[0])
	case failures[0].GetCause() == linkv1.Failure_CAUSE_SERVER:
		r.Note = failures[0].GetMessage() // Omit kubectl's prefix, which quotes the whole patch.
	}
	return r
}

// dryRun returns the object that an operation would leave. The object is nil if the dry run failed.
func (c *memberComparison) dryRun(op *linkv1.Operation) (expected plan.Object, a memberResult) {
	ctx, cancel := context.WithTimeout(c.ctx, readTimeout)
	defer cancel()
	if a = c.groups.runOnMember(ctx, c.member, plan.AsDryRun(op), false); a.ok() {
		expected, a.err = a.decodeObject()
	}
	return expected, a
}

// list returns the objects of a kind in a namespace.
func (c *memberComparison) list(kind, namespace string) ([]plan.Object, memberResult) {
	key := plan.Ref{Kind: kind, Namespace: namespace}
	if objects, cached := c.lists[key]; cached {
		return objects, successResult(c.member)
	}
	ctx, cancel := context.WithTimeout(c.ctx, readTimeout)
	defer cancel()
	a := c.groups.runOnMember(ctx, c.member, &linkv1.Operation{Caller: callerOf(ctx),
		Operation: &linkv1.Operation_List{List: &linkv1.List{Kinds: []string{kind}, Namespace: namespace}}}, false)
	if a.isNotFound() {
		return nil, successResult(c.member)
	}
	if !a.ok() {
		return nil, a
	}
	var list plan.Object
	if list, a.err = a.decodeObject(); a.err != nil {
		return nil, a
	}
	items, _ := list["items"].([]any)
	objects := make([]plan.Object, len(items))
	for i, item := range items {
		objects[i], _ = item.(map[string]any)
	}
	clear(c.lists) // Keep only the last list, because a list can be large.
	c.lists[key] = objects
	return objects, a
}

// isDryRunUnsupported reports whether a dry run failed because of a webhook with side effects or an old agent.
func (a *memberResult) isDryRunUnsupported() bool {
	return slices.ContainsFunc(a.outcome.GetFailures(), func(f *linkv1.Failure) bool {
		return strings.Contains(f.GetMessage(), "does not support dry run") ||
			strings.Contains(f.GetMessage(), "this agent does not support the operation")
	})
}
