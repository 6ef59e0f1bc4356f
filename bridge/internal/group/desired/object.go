package desired

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Decode decodes a row. If only its template is invalid, it returns both the object and an error.
func (s *State) Decode(ctx context.Context, spec *groupspec.Spec, row store.GroupObject) (*Object, error) {
	content, err := s.Encrypter.Decrypt(row.SecretName(), row.EncryptedManifest)
	if err != nil {
		return nil, err
	}
	r, err := decodeRelease(content)
	if err != nil {
		return nil, err
	}

	o := &Object{Key: row.Object, Replicas: row.Replicas, DeployedAt: time.UnixMilli(row.AppliedAt)}
	err = o.setRelease(ctx, spec, r)
	if o.Plan == nil {
		return nil, err
	}
	return o, err
}

func (o *Object) setRelease(ctx context.Context, spec *groupspec.Spec, r release) error {
	p, err := plan.New([]*linkv1.Operation{r.op}, "", member.CallerOf(ctx))
	if err != nil {
		return err
	}
	if len(p.Steps) != 1 || p.Steps[0].Manifest == nil {
		return errors.New("invalid stored operation: expected exactly one manifest")
	}

	o.Plan = p
	o.Step = p.Steps[0]
	o.release = r
	if r.isTemplate {
		o.template, err = substitution.Parse(p, spec)
	}
	return err
}

// Object is one object of the desired state.
type Object struct {
	Key  string
	Plan *plan.Plan
	Step plan.Step
	// template is set if step has placeholders. StepFor returns the step for a member.
	template *substitution.Template
	// Replicas is set if the object was scaled after it was deployed.
	Replicas *int32
	// DeployedAt is when the manifest was stored, by the database's clock.
	DeployedAt time.Time

	release            release
	usesDeployedValues bool
}

// HasEarlierValues reports whether a live object was applied from the object's template, but with other values than
// those in current.
func (o *Object) HasEarlierValues(live, current kube.Object) bool {
	if o.template == nil {
		return false
	}
	applied := live.LastApplied()
	if applied == nil {
		applied = live
	}
	manifest := o.template.WithValuesOf(applied)
	return manifest != nil && diff.HasContent(live, manifest) && !diff.Compare(manifest, current).IsEmpty()
}

// MayHaveDeployedValues reports whether a live object that has earlier values may have those of the object's deploy.
func (s *State) MayHaveDeployedValues(ctx context.Context, spec *groupspec.Spec, o *Object, account string,
	live kube.Object) bool {
	if o.release.Values == nil {
		return true
	}
	p, err := s.render(ctx, spec, o.template, o.release.Values, account)
	return err == nil && diff.HasContent(live, p.Steps[0].Manifest)
}

// StepFor returns the step that applies a desired object to a member, with the member's values.
func (s *State) StepFor(ctx context.Context, spec *groupspec.Spec, o *Object,
	account string) (plan.Step, error) {
	if o.template == nil {
		return o.Step, nil
	}
	p, err := s.render(ctx, spec, o.template, o.valuesOf(o.release.stage), account)
	if err != nil {
		return plan.Step{}, err
	}
	return p.Steps[0], nil
}

func (s *State) render(ctx context.Context, spec *groupspec.Spec, template *substitution.Template,
	values *substitution.Definitions, name string) (*plan.Plan, error) {
	if !spec.Substitute {
		return nil, errors.New(`the manifest has placeholders, but the group no longer sets "substitute: true"; ` +
			"enable substitution or deploy the resource again")
	}
	if values == nil {
		return template.Render(s.Directory.LookupFor(ctx, spec, name))
	}
	account, _ := s.Directory.Accounts.Find(ctx, name)
	return template.Render(values.Lookup(name, account.Labels))
}

// Version returns the version of the object's desired state.
func (o *Object) Version() delivery.Version {
	return delivery.NewVersion(o.DeployedAt.UnixMilli(), o.Replicas)
}

// CompareOrder orders objects as they were applied.
func (o *Object) CompareOrder(other *Object) int {
	deployedAt := func(o *Object) int64 { return o.DeployedAt.UnixMilli() - o.release.PatchCount }
	return cmp.Or(cmp.Compare(deployedAt(o), deployedAt(other)), o.release.Position-other.release.Position)
}

// HasPatched reports whether patches through the group have changed every one of the fields.
func (o *Object) HasPatched(fields []diff.Change) bool {
	unpatched := o.release.unpatched()
	if unpatched == nil {
		return false
	}
	changes := diff.Compare(unpatched, o.Step.Manifest).Changes(diff.Public)
	return !slices.ContainsFunc(fields, func(c diff.Change) bool { return !hasPath(changes, c.Path) })
}

// LastAppliedPatch returns the operation that follows the client-side apply of a patched manifest, or nil. It records
// the unpatched manifest as applied, so that the next deploy keeps the fields that a patch added, as in other members.
// Applying that manifest and then the patches would start pods from the unpatched template.
func (s *State) LastAppliedPatch(ctx context.Context, spec *groupspec.Spec, o *Object,
	account string) (*linkv1.Operation, error) {
	r := o.release
	if r.Unpatched == nil || r.op.GetApply() == nil || r.op.GetApply().GetServerSide() {
		return nil, nil
	}
	r.op = proto.CloneOf(r.op)
	r.op.GetApply().Manifests = r.Unpatched
	unpatched := Object{usesDeployedValues: o.usesDeployedValues}
	if err := unpatched.setRelease(ctx, spec, r); err != nil {
		return nil, err
	}
	step, stepErr := s.StepFor(ctx, spec, &unpatched, account)
	patch, err := json.Marshal(kube.Object{}.With(string(kube.Manifests(step.Op)), "metadata", "annotations",
		kube.LastAppliedAnnotation))
	return &linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{
		Kind: step.Ref.Kind, Namespace: step.Ref.Namespace, Name: step.Ref.Name, Type: "merge", Patch: patch,
		FieldManager: cmp.Or(r.op.GetApply().GetFieldManager(), "kubectl-client-side-apply"),
	}}}, cmp.Or(stepErr, err)
}
