package desired

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file stores the values and the verification Jobs of a deploy with each of its manifests. They share the
// manifest's row, so that encryption, rollbacks and expiry cover them.

// releaseField is the number of the field that has the release, in the caller of a stored operation. Bridges of every
// release replace that caller, so none sends the values of other members to an agent.
const releaseField = 1000

// release is what a sync needs to repeat the deploy of one object. Release 0.4.0 stored only its operation.
type release struct {
	stage

	op         *linkv1.Operation
	isTemplate bool
	// Position orders the objects of one rollout, which have the same time.
	Position  int    `json:"position,omitempty"`
	RolloutID string `json:"rollout"`
	// PipelineID is the pipeline execution of that rollout, if it had one.
	PipelineID string `json:"pipeline,omitempty"`
	// LiveNamespace is the object's namespace in the clusters. It is nil if that is unknown or differs between them.
	LiveNamespace *string `json:"namespace,omitempty"`
	// Unpatched is the manifest of the deploy, if op also has the result of patches.
	Unpatched json.RawMessage `json:"unpatched,omitempty"`
	// UnstoredPaths has the fields that patches have written in the members, and that op lacks. The object stays
	// outdated for as long as its deploys keep one of them.
	UnstoredPaths []string `json:"unstored,omitempty"`
	// PatchCount is the number of milliseconds that patches have added to the row's time.
	PatchCount int64 `json:"patches,omitempty"`
	// Later has the verification stages that have tested the deploy.
	Later []stage `json:"later,omitempty"`
}

// stage has the verification Jobs and the values of one rollout.
type stage struct {
	// Name identifies a verification stage by its Jobs. It is empty for the deploy.
	Name string `json:"name,omitempty"`
	// Jobs has the encoded operations that create the verification Jobs.
	Jobs            [][]byte `json:"jobs,omitempty"`
	HasPlaceholders bool     `json:"placeholders,omitempty"`
	// Values is nil if the group's values or the members' labels changed during the rollout.
	Values *substitution.Definitions `json:"values,omitempty"`
}

func (r release) stages() []stage { return append([]stage{r.stage}, r.Later...) }

// executionID identifies the deploys that a verification stage tests together.
func (r release) executionID() string { return cmp.Or(r.PipelineID, r.RolloutID) }

// putRelease stores a row with a release. A template is stored as a dry run, so that a bridge that does not support
// substitution cannot apply its placeholders.
func (tx transaction) putRelease(row store.GroupObject, r release) error {
	op := proto.CloneOf(r.op)
	op.Caller = nil
	if r.isTemplate {
		op = plan.AsDryRun(op)
	}

	fields, jsonErr := json.Marshal(r)
	op.Caller = &linkv1.Caller{}
	op.GetCaller().ProtoReflect().SetUnknown(
		protowire.AppendBytes(protowire.AppendTag(nil, releaseField, protowire.BytesType), fields))
	content, err := proto.Marshal(op)
	return errors.Join(jsonErr, err, tx.put(row, content))
}

// releaseOf returns a release without a manifest if the row is missing or unusable.
func (tx transaction) releaseOf(key string) release {
	r, _ := decodeRelease(tx.snapshot(key).Manifest)
	return r
}

// releaseOf returns a release without a manifest if the row is unusable.
func (s *State) releaseOf(row store.GroupObject) release {
	content, _ := s.Encrypter.Decrypt(row.SecretName(), row.EncryptedManifest)
	r, _ := decodeRelease(content)
	return r
}

// resolveKey returns the key of a stored object in the clusters.
func (tx transaction) resolveKey(key string) string {
	ref := history.RefOf(key)
	namespace := tx.releaseOf(key).LiveNamespace
	if namespace == nil {
		return history.Object{Ref: ref}.ResolvedKey()
	}
	ref.Namespace = *namespace
	return ref.Key()
}

func (r release) manifest() kube.Object {
	manifest, _ := kube.Decode(kube.Manifests(r.op))
	return manifest
}

// unpatched returns the manifest of the deploy, or nil if op has that manifest.
func (r release) unpatched() kube.Object {
	manifest, _ := kube.Decode(r.Unpatched)
	return manifest
}

func (r release) hasPatches() bool { return r.Unpatched != nil || len(r.UnstoredPaths) > 0 }

// patchedReplicas returns the replicas of the manifest if a patch has changed them, or nil.
func (r release) patchedReplicas() *int32 {
	if r.Unpatched == nil || !r.manifest().Ref().IsController() { // Another kind may have no scale subresource.
		return nil
	}
	replicas, found := r.manifest().NestedObject("spec").LookupInt("replicas")
	if !found || hasReplicas(r.unpatched(), int32(replicas)) {
		return nil
	}
	return new(int32(replicas))
}

func decodeRelease(content []byte) (release, error) {
	r := release{op: &linkv1.Operation{}}
	err := proto.Unmarshal(content, r.op)

	fields := r.op.GetCaller().ProtoReflect().GetUnknown()
	number, _, tagLength := protowire.ConsumeTag(fields)
	if err == nil && number == releaseField {
		content, _ = protowire.ConsumeBytes(fields[tagLength:])
		err = json.Unmarshal(content, &r)
	}

	r.op.Caller = nil
	if op := r.op.GetRehearsal().GetOperation(); op != nil {
		r.op = op
		r.isTemplate = true
	}
	return r, err
}

// RolloutID returns the rollout that stored the object, or "" if release 0.4.0 or earlier did. Those releases stored
// neither values nor verification Jobs.
func (o *Object) RolloutID() string { return o.release.RolloutID }

// LiveNamespace returns the namespace that all members have assigned to the object, or "".
func (o *Object) LiveNamespace() string {
	if o.release.LiveNamespace == nil {
		return ""
	}
	return *o.release.LiveNamespace
}

// Application returns the object's Spinnaker application, or "" if it was deployed without Spinnaker.
func (o *Object) Application() string { return o.Step.Manifest.Annotation(kube.ApplicationAnnotation) }

// HasJobs reports whether the object's release has verification Jobs.
func (o *Object) HasJobs() bool { return len(o.release.Jobs)+len(o.release.Later) > 0 }

// Mentions reports whether the object's manifest or one of its verification Jobs contains a name.
func (o *Object) Mentions(name string) bool {
	contents := [][]byte{kube.Manifests(o.Step.Op)}
	for _, s := range o.release.stages() {
		contents = append(contents, s.Jobs...)
	}
	return slices.ContainsFunc(contents, func(b []byte) bool { return bytes.Contains(b, []byte(`"`+name+`"`)) })
}

// HasKnownValues reports whether the values of the object's release were recorded, or it used none.
func (o *Object) HasKnownValues() bool {
	if o.template != nil && o.release.Values == nil {
		return false
	}
	return !slices.ContainsFunc(o.release.stages(), func(s stage) bool { return s.HasPlaceholders && s.Values == nil })
}

// UseDeployedValues makes StepFor and JobsFor use the known values of the deploy instead of the group's current values.
func (o *Object) UseDeployedValues() { o.usesDeployedValues = true }

// FindNewOverride returns a value that an override now sets differently for a member than in the deploy, or "".
func (s *State) FindNewOverride(ctx context.Context, spec *groupspec.Spec, o *Object, member string) (name string) {
	account, _ := s.Directory.Accounts.Find(ctx, member)
	for _, st := range o.release.stages() {
		if st.Values != nil {
			name = cmp.Or(name, st.Values.FindNewOverride(spec, member, account.Labels))
		}
	}
	return name
}

// JobsFor returns the steps that create the verification Jobs of an object in a member. A Job replaces those of the
// same name in earlier stages.
func (s *State) JobsFor(ctx context.Context, spec *groupspec.Spec, o *Object,
	member string) (jobs []plan.Step, err error) {
	for _, st := range o.release.stages() {
		p, err := s.renderJobs(ctx, spec, st, o.valuesOf(st), member)
		if err != nil {
			return nil, err
		}
		for _, job := range p.Verifications {
			ref := job.VerificationRef()
			jobs = slices.DeleteFunc(jobs, func(earlier plan.Step) bool { return earlier.VerificationRef() == ref })
		}
		jobs = append(jobs, p.Verifications...)
	}
	return jobs, nil
}

// renderJobs returns a plan with the Jobs of one stage, and the values of a member.
func (s *State) renderJobs(ctx context.Context, spec *groupspec.Spec, st stage, values *substitution.Definitions,
	member string) (*plan.Plan, error) {
	p, err := st.decodeJobs()
	if err != nil || !st.HasPlaceholders {
		return p, err
	}
	template, err := substitution.Parse(p, spec)
	if err != nil || template == nil {
		return p, err
	}
	return s.render(ctx, spec, template, values, member)
}

func (s stage) decodeJobs() (*plan.Plan, error) {
	commands := make([]*linkv1.Operation, len(s.Jobs))
	for i, content := range s.Jobs {
		commands[i] = &linkv1.Operation{}
		if err := proto.Unmarshal(content, commands[i]); err != nil {
			return nil, errors.New("invalid stored verification Job")
		}
	}
	return plan.New(commands, "", nil)
}

// valuesOf returns the settings that replace the group's current values in a stage, or nil.
func (o *Object) valuesOf(s stage) *substitution.Definitions {
	if o.usesDeployedValues {
		return s.Values
	}
	return nil
}
