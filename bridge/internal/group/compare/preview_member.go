package compare

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file previews a deploy in one member. It changes each manifest as Clouddriver would, and dry-runs the result.

// nextVersionSuffix stands for the number of a version that does not exist yet. Clouddriver chooses that number from
// the versions in all members when the pipeline runs.
const nextVersionSuffix = "-vnext"

// previewPlan compares each manifest of a plan with its live object. reused is the result of
// versionSurvey.reusedVersions.
func (c *memberComparison) previewPlan(original *plan.Plan, reused map[string]string) {
	p := &plan.Plan{Steps: slices.Clone(original.Steps)}
	slices.SortStableFunc(p.Steps, func(a, b plan.Step) int {
		return cmp.Or(deployRank(a.Ref)-deployRank(b.Ref), strings.Compare(a.Ref.Key(), b.Ref.Key()))
	})
	// deployedNames maps the key of each object to its name in the cluster, which may have a version.
	deployedNames := map[string]string{}
	for i, step := range p.Steps {
		result, name := c.previewStep(p, i, reused, deployedNames)
		if c.problem.ReasonCode != "" {
			return
		}
		if deployedNames[step.Ref.Key()] = name; step.Ref.Name == "" {
			step.Ref.Name = step.Manifest.NestedObject("metadata").StringField("generateName") + "*"
		}
		if !slices.ContainsFunc(c.results, func(r resourceResult) bool { return r.ref == step.Ref }) {
			c.results = append(c.results, resourceResult{step.Ref, result})
		}
	}
}

// deployRank orders objects so that each one comes after the objects that it can refer to.
func deployRank(ref plan.Ref) int {
	switch {
	case ref.HasKind("namespace", "customResourceDefinition"):
		return 0
	case ref.HasKind("horizontalpodautoscaler"):
		return 3
	case ref.IsWorkload() || ref.HasKind("cronJob"):
		return 2
	}
	return 1
}

// previewStep returns the effect of step i, and the name that its object would have. The name is empty if it is
// unknown.
func (c *memberComparison) previewStep(p *plan.Plan, i int, reused, deployedNames map[string]string) (diff.Result,
	string) {
	step := p.Steps[i]
	if versions := c.versions[step.Ref.Key()]; versions != nil && versions.failure != nil {
		return *versions.failure, ""
	}
	ref, isSuperseded := c.selectVersion(step, reused[step.Ref.Key()])
	var live plan.Object
	if ref.Name != "" {
		var result member.Result
		get := member.NewGet(ref)
		get.ManagedFields = true
		if live, result = c.client.InVersionOf(step.Manifest).GetObject(c.ctx, c.member, get); !result.OK() {
			return c.recordFailure(result, step.MayTouchSecret), ""
		}
	}
	step.Manifest = runtime.DeepCopyJSON(step.Manifest)
	diff.BindVersions(step.Manifest, live, func(kind, name string) string {
		return deployedNames[plan.Ref{Kind: kind, Namespace: step.Ref.Namespace, Name: name}.Key()]
	})
	name := ref.Name
	if name != step.Ref.Name {
		step.Manifest.NestedObject("metadata")["name"] = name
	}
	if live != nil {
		diff.CopyPipelineFields(step.Manifest, live, c.trafficLabels(live))
	}
	op, err := deployOperation(step, live != nil)
	if err != nil {
		return c.recordFailure(member.Result{Err: err}, step.MayTouchSecret), ""
	}
	expected, a := c.dryRun(op)
	isReplaced := live != nil && (isSuperseded || diff.HasStrategy(step.Manifest, "recreate"))
	if isReplaced && !a.OK() && !a.IsDisconnected() {
		// The update may have failed on an immutable field, so validate the manifest as a new object. The API server
		// checks the name last.
		if _, a = c.dryRun(plan.AsCreate(op)); a.FailedWith("AlreadyExists") {
			a = member.Inconclusive(c.member)
		}
	}
	if !a.OK() && !a.IsDryRunUnsupported() && !dependsOnEarlierStep(p, i, a, c.results) {
		r := c.recordFailure(a, step.MayTouchSecret)
		if a.FailedWith("Invalid") || a.FailedWith("BadRequest") || a.FailedWith("Forbidden") {
			r.Note = "the dry run was rejected: " + r.Note
		}
		return r, name
	}
	r := diff.ManifestResult(step, live, expected, diff.Privileged)
	switch {
	case isSuperseded && (r.Action == diff.Updated || r.Action == diff.Unchanged):
		r.Action, r.Note = diff.Updated, strings.TrimSuffix("new version; "+r.Note, "; ")
		name = step.Ref.Name + nextVersionSuffix
	case isReplaced && r.Action == diff.Updated:
		r.Action = diff.Recreated
	}
	return r, name
}

// trafficLabels returns the names of the labels that Clouddriver added to a live object to attach it to Services. If a
// Service cannot be read, its labels appear in the diff as removed.
func (c *memberComparison) trafficLabels(live plan.Object) (names []string) {
	for _, name := range diff.TrafficServices(live) {
		service, _ := c.client.GetObject(c.ctx, c.member,
			member.NewGet(plan.Ref{Kind: "service", Namespace: live.Ref().Namespace, Name: name}))
		names = slices.AppendSeq(names, maps.Keys(service.NestedObject("spec", "selector")))
	}
	return names
}

// deployOperation returns the operation that Clouddriver uses for a step's manifest (CanDeploy, 2026.2).
func deployOperation(step plan.Step, exists bool) (*linkv1.Operation, error) {
	op := proto.CloneOf(step.Op)
	serverSide := step.Manifest.Annotation("strategy.spinnaker.io/server-side-apply")
	switch apply := op.GetApply(); {
	case step.Ref.Name == "":
		op = plan.AsCreate(op)
	case diff.HasStrategy(step.Manifest, "recreate"):
	case diff.HasStrategy(step.Manifest, "replace") && exists:
		op.Operation = &linkv1.Operation_Replace{Replace: &linkv1.Replace{Namespace: apply.GetNamespace()}}
	case serverSide == "force-conflicts" || strings.EqualFold(serverSide, "true"):
		apply.ServerSide, apply.ForceConflicts = true, serverSide == "force-conflicts"
	}
	return plan.WithManifest(op, step.Manifest)
}

// dependsOnEarlierStep reports whether the dry run of step i failed only because an earlier step has not run, such as
// the step that creates its namespace or updates its CRD.
func dependsOnEarlierStep(p *plan.Plan, i int, a member.Result, results []resourceResult) bool {
	earlier, found := p.FindCRDStep(i)
	changes := func(r resourceResult) bool {
		return r.ref == earlier.Ref && r.result.Action != diff.Unchanged && r.result.Action != diff.Unknown
	}
	if !found || !slices.ContainsFunc(results, changes) {
		earlier, found = p.MissingDependency(i, a.ErrorMessage(nil))
	}
	return found && a.Outcome.GetState() == linkv1.Outcome_STATE_DONE && slices.ContainsFunc(results, changes)
}
