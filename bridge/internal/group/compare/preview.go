package compare

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/annotations"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file runs "fairlead diff", which previews a deploy without starting a rollout. In each member, it changes each
// manifest as Clouddriver would, and dry-runs the result.

// maxPreviewManifests limits the manifests in one preview.
const maxPreviewManifests = 1000

// ErrInvalidManifests is the error for manifests that cannot be deployed to any account.
var ErrInvalidManifests = errors.New("invalid manifests")

// DiffAccount returns what a pipeline that deploys the manifests would change in an ordinary account. namespace applies
// to the manifests that have none. The report has confidential values (diff.Privileged).
func (cr *Comparer) DiffAccount(ctx context.Context, account string, manifests []byte, namespace string) (*diff.Report,
	error) {
	return cr.preview(ctx, &groupspec.Spec{}, []string{account}, manifests, namespace)
}

// DiffGroup is like DiffAccount, for all members of a group.
func (cr *Comparer) DiffGroup(ctx context.Context, name string, manifests []byte,
	namespace string) (*diff.Report, error) {
	spec, members, err := cr.Directory.Resolve(name)
	if err != nil {
		return nil, err
	}
	if spec == nil {
		return nil, fmt.Errorf("group %q: %w", name, registry.ErrNoGroup)
	}
	return cr.preview(ctx, spec, members, manifests, namespace)
}

func (cr *Comparer) preview(ctx context.Context, spec *groupspec.Spec, members []string, manifests []byte,
	namespace string) (*diff.Report, error) {
	op := &linkv1.Operation{
		Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifests, Namespace: namespace}},
	}
	err := validatePreview(op)
	if err == nil && spec.Name == "" {
		err = annotations.RejectVerification(op)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidManifests, err)
	}
	run, done, err := cr.startComparison(ctx, spec.Name, members)
	if err != nil {
		return nil, err
	}
	defer done()
	set := planset.New(spec, members)
	shared, err := plan.New([]*linkv1.Operation{op}, rand.Text(), member.CallerOf(ctx))
	if err == nil {
		set.SetSharedPlan(shared, nil)
		err = set.Substitute(ctx, cr.Directory, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalidManifests, err)
	}
	survey := &versionSurvey{spec: spec, isReusable: map[string]map[string]bool{}}
	// The survey must finish in all members before any member is compared.
	member.ForEach(members, func(i int, _ string) {
		c := run.states[i]
		if p := set.Plans[c.member]; p.PlanningFailed() {
			c.problem = p.Problem
		} else if err := cr.Directory.ValidateScope(c.ctx, c.member, p.Plan); err != nil {
			c.problem = rollout.Problemf(reasoncode.OutOfScope, "%s", err)
		} else {
			c.surveyVersions(survey, p.Plan)
		}
	})
	reused := survey.reusedVersions()
	return run.compare(ctx, diffCommand, func(c *memberComparison) { c.previewPlan(set.Plans[c.member].Plan, reused) })
}

func validatePreview(op *linkv1.Operation) error {
	manifests, err := kube.DecodeManifests(op.GetApply().GetManifests())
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

// nextVersionSuffix stands for the number of a version that does not exist yet. Clouddriver chooses that number from
// the versions in all members when the pipeline runs.
const nextVersionSuffix = "-vnext"

// previewPlan compares each manifest of a plan with its live object. reused is the result of
// versionSurvey.reusedVersions.
func (c *memberComparison) previewPlan(original *plan.Plan, reused map[string]string) {
	steps := slices.Clone(original.Steps)
	slices.SortStableFunc(steps, func(a, b plan.Step) int { return deployRank(a.Ref) - deployRank(b.Ref) })
	// deployedNames maps the key of each object to its name in the cluster, which may have a version.
	deployedNames := map[string]string{}
	var changes []plan.Change
	for _, step := range steps {
		result, name := c.previewStep(step, changes, reused, deployedNames)
		if c.problem.ReasonCode != "" {
			return
		}
		if mayChange(result) {
			changes = append(changes, plan.Change{Step: step})
		}
		if deployedNames[step.Ref.Key()] = name; step.Ref.Name == "" {
			step.Ref.Name = step.Manifest.NestedObject("metadata").StringField("generateName") + "*"
		}
		if !slices.ContainsFunc(c.results, func(r resourceResult) bool { return r.ref == step.Ref }) {
			c.results = append(c.results, resourceResult{step.Ref, result})
		}
	}
}

// mayChange reports whether a step with a result may change its object. A step that fails changes nothing.
func mayChange(r diff.Result) bool {
	if r.Action == diff.Unknown {
		return r.ReasonCode == reasoncode.NoDryRunResult
	}
	return r.Action != diff.Unchanged
}

// deployOrder lists the kinds in the order of KubernetesHandler.DeployPriority. Clouddriver applies all other kinds
// last, and keeps the order of the manifests within each line.
var deployOrder = [][]string{
	{"namespace"},
	{"role", "clusterRole"},
	{"roleBinding", "clusterRoleBinding", "customResourceDefinition"},
	{"serviceAccount", "storageClass", "persistentVolume", "mutatingWebhookConfiguration",
		"validatingWebhookConfiguration"},
	{"configMap", "secret", "persistentVolumeClaim"},
	{"service", "ingress", "networkPolicy"},
	{"apiService"},
	{"limitRange", "podDisruptionBudget"},
	{"deployment", "replicaSet", "statefulSet", "daemonSet", "cronJob", "job", "pod"},
	{"horizontalpodautoscaler"},
}

func deployRank(ref kube.Ref) int {
	kind := kube.NormalizeKind(ref.Kind)
	for rank, kinds := range deployOrder {
		if slices.Contains(kinds, kind) {
			return rank
		}
	}
	return len(deployOrder)
}

// previewStep returns the effect of a step that follows the given changes, and the name that its object would have.
// The name is empty if it is unknown.
func (c *memberComparison) previewStep(step plan.Step, earlier []plan.Change,
	reused, deployedNames map[string]string) (diff.Result, string) {
	if versions := c.versions[step.Ref.Key()]; versions != nil && versions.failure != nil {
		return *versions.failure, ""
	}
	ref, isSuperseded := c.selectVersion(step, reused[step.Ref.Key()])
	var live kube.Object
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
		return deployedNames[kube.Ref{Kind: kind, Namespace: step.Ref.Namespace, Name: name}.Key()]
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
	needsNewObject := isSuperseded || kube.HasStrategy(step.Manifest, "recreate")
	isReplaced := live != nil && needsNewObject
	if isReplaced && !a.OK() && !a.IsDisconnected() {
		// The update may have failed on an immutable field, so validate the manifest as a new object. The API server
		// checks the name last.
		if _, a = c.dryRun(plan.AsCreate(op)); a.FailedWith("AlreadyExists") {
			a = member.Success(c.member)
		}
	}
	failure := a
	if !a.OK() && !a.IsDryRunUnsupported() {
		sent := plan.Step{Op: op, Ref: step.Ref, Manifest: step.Manifest}
		a = c.client.ReviewDryRunFailure(c.ctx, sent, earlier, failure)
	}
	if !a.OK() && !a.IsDryRunUnsupported() {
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
	if a.Inconclusive {
		r.Note += "; inconclusive, because an earlier manifest may resolve this rejection: " +
			c.recordFailure(failure, step.MayTouchSecret).Note
	}
	return r, name
}

// trafficLabels returns the names of the labels that Clouddriver added to a live object to attach it to Services. If a
// Service cannot be read, its labels appear in the diff as removed.
func (c *memberComparison) trafficLabels(live kube.Object) (names []string) {
	for _, name := range diff.TrafficServices(live) {
		service, _ := c.client.GetObject(c.ctx, c.member,
			member.NewGet(kube.Ref{Kind: "service", Namespace: live.Ref().Namespace, Name: name}))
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
	case kube.HasStrategy(step.Manifest, "recreate"):
	case kube.HasStrategy(step.Manifest, "replace") && exists:
		op.Operation = &linkv1.Operation_Replace{Replace: &linkv1.Replace{Namespace: apply.GetNamespace()}}
	case serverSide == "force-conflicts" || strings.EqualFold(serverSide, "true"):
		apply.ServerSide, apply.ForceConflicts = true, serverSide == "force-conflicts"
	}
	return plan.WithManifest(op, step.Manifest)
}
