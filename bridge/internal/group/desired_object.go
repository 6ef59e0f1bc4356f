package group

import (
	"context"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/substitution"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// decodeDesired decodes a row. If only its template is invalid, it returns both the object and an error.
func (s *DesiredState) decodeDesired(ctx context.Context, spec *groupspec.Spec,
	row store.GroupObject) (*desiredObject, error) {
	content, err := s.Encrypter.Decrypt(desiredStateEncryptionContext(row.Group, row.Object),
		row.EncryptedManifest)
	if err != nil {
		return nil, err
	}
	op := &linkv1.Operation{}
	if err := proto.Unmarshal(content, op); err != nil {
		return nil, err
	}
	op, isTemplate := unwrapTemplate(op)
	p, err := plan.New([]*linkv1.Operation{op}, "", callerOf(ctx))
	if err != nil {
		return nil, err
	}
	if len(p.Steps) != 1 || p.Steps[0].Manifest == nil {
		return nil, errors.New("invalid stored operation: expected exactly one manifest")
	}
	o := &desiredObject{key: row.Object, plan: p, step: p.Steps[0], replicas: row.Replicas}
	if isTemplate {
		o.template, err = substitution.Parse(p, spec)
	}
	return o, err
}

// desiredObject is one object of the desired state.
type desiredObject struct {
	key  string
	plan *plan.Plan
	step plan.Step
	// template is set if step has placeholders. desiredStepFor returns the step for a member.
	template *substitution.Template
	// replicas is set if the object was scaled after it was deployed.
	replicas *int32
}

// wasAppliedTo reports whether manifest is the last one that was applied to a live object. manifest is the desired
// manifest with some member's values, or nil.
func (o *desiredObject) wasAppliedTo(live, manifest plan.Object) bool {
	return live != nil && manifest != nil &&
		(live.WasAppliedFrom(manifest) || usesSourceCapacity(o.step) && live.HasContent(manifest))
}

// withEarlierValues returns the operation that a live object was applied from, if that was the object's template with
// other values. Otherwise, it returns nil.
func (o *desiredObject) withEarlierValues(live plan.Object) *linkv1.Operation {
	if o.template == nil || live == nil {
		return nil
	}
	applied := live.LastApplied()
	if applied == nil {
		applied = live
	}
	manifest := o.template.WithValuesOf(applied)
	if !o.wasAppliedTo(live, manifest) {
		return nil
	}
	op, _ := plan.WithManifest(o.step.Op, manifest) // A decoded manifest can always be encoded.
	return op
}

// desiredStepFor returns the step that applies a desired object to a member, with the member's current values.
func (s *DesiredState) desiredStepFor(ctx context.Context, spec *groupspec.Spec, o *desiredObject,
	member string) (plan.Step, error) {
	if o.template == nil {
		return o.step, nil
	}
	if !spec.Substitute {
		return plan.Step{}, errors.New(`the manifest has placeholders, but the group no longer sets "substitute: true"; ` +
			"enable substitution or deploy the resource again")
	}
	p, err := o.template.Render(s.Directory.lookupFor(ctx, spec, member))
	if err != nil {
		return plan.Step{}, err
	}
	return p.Steps[0], nil
}
