// Package plan describes what one Clouddriver operation does in one member of a group: an ordered list of steps, each
// of which changes one object. The package does no I/O.
package plan

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Plan is the list of changes for one member. Members with the same commands share a Plan, so it is read-only.
type Plan struct {
	// Commands are the operations as the caller sent them. An entry is nil for an invalid command whose failure
	// Clouddriver ignores.
	Commands []*linkv1.Operation
	Steps    []Step
	// Verifications create the Jobs that test the change. They are not changes, so they are not in the write set.
	Verifications []Step
	// Digest is a hash of the commands. Two plans with the same commands have the same digest.
	Digest string
	// WriteSet lists the objects that the plan changes. It maps the key of each object (Ref.Key) to a digest of
	// the change. Two rollouts conflict if they write the same key, unless both have the same non-empty digest for it.
	// That exception is needed because many pipelines apply the same Namespace.
	WriteSet map[string]string
	// Template is the plan with placeholders that this plan was rendered from, or nil. In a rendered plan, only the
	// steps have the member's values, and Commands still has the placeholders.
	Template *Plan
}

// Unsubstituted returns the plan without the values of any member. p may be nil.
func (p *Plan) Unsubstituted() *Plan {
	if p == nil || p.Template == nil {
		return p
	}
	return p.Template
}

// FindManifestStep returns the last step with a manifest for the object with the given key, or the zero Step. p may be
// nil.
func (p *Plan) FindManifestStep(key string) (found Step) {
	if p == nil {
		return found
	}
	for _, step := range p.Steps {
		if step.Manifest != nil && step.Ref.Key() == key {
			found = step
		}
	}
	return found
}

// Step is one operation on one object, or on the objects that a selector matches.
type Step struct {
	Op *linkv1.Operation
	// CommandIndex is the index in Plan.Commands of the command that the step is part of.
	CommandIndex int
	// Ref identifies the object that the step changes. Its name is empty for a delete by selector.
	Ref kube.Ref
	// Manifest is the object that an apply, a create or a replace sends. It is nil for other operations.
	Manifest kube.Object
	// IsRecreate is true for a delete that is followed by an apply of the same object, and for that apply.
	IsRecreate bool
	// IsTrafficPatch is true for a patch of a pod's labels. Clouddriver sends these patches after it patches a workload
	// to enable or disable its traffic.
	IsTrafficPatch bool
	// MayTouchSecret is true if the step may involve a Secret, which the cluster's messages could then quote.
	MayTouchSecret bool
}

// New returns the plan for a list of commands. A manifest with metadata.generateName gets a name that is derived from
// seed, so the name is the same in all members and in every attempt of one rollout. caller is attached to every step.
func New(commands []*linkv1.Operation, seed string, caller *linkv1.Caller) (*Plan, error) {
	p := &Plan{Commands: commands}
	digest := sha256.New()
	for i, command := range commands {
		if command == nil {
			continue
		}
		op := proto.CloneOf(command)
		op.Caller = nil
		content, err := proto.MarshalOptions{Deterministic: true}.Marshal(op)
		if err != nil {
			return nil, err
		}
		_, _ = digest.Write(content) // A hash never fails.
		op.Caller = caller
		steps, err := splitIntoSteps(op, fmt.Sprint(seed, "/", i))
		if err != nil {
			return nil, err
		}
		for _, step := range steps {
			step.CommandIndex, step.MayTouchSecret = i, redact.MayTouchSecret(step.Op)
			p.addStep(step)
		}
	}
	if err := p.extractVerifications(seed); err != nil {
		return nil, err
	}
	p.Digest, p.WriteSet = hex.EncodeToString(digest.Sum(nil)[:16]), p.writeSet()
	return p, nil
}

func (p *Plan) addStep(step Step) {
	if n := len(p.Steps); n > 0 {
		previous := &p.Steps[n-1]
		if previous.Op.GetDelete() != nil && step.Op.GetApply() != nil && previous.Ref.Key() == step.Ref.Key() {
			previous.IsRecreate, step.IsRecreate = true, true
		}
		step.IsTrafficPatch = step.Op.GetPatch() != nil && step.Ref.HasKind("pod") && !p.Steps[0].Ref.HasKind("pod")
	}
	p.Steps = append(p.Steps, step)
}

// splitIntoSteps returns the steps of one command, one for each manifest.
func splitIntoSteps(op *linkv1.Operation, seed string) (steps []Step, err error) {
	source, hasManifests := kube.ManifestInputOf(op)
	if !hasManifests {
		ref, err := kube.TargetRef(op)
		return []Step{{Op: op, Ref: ref}}, err
	}
	selector, err := labels.Parse(source.Selector)
	if err != nil {
		return nil, fmt.Errorf("invalid label selector %q: %w", source.Selector, err)
	}
	documents, err := kube.DecodeManifests(source.Manifests)
	if err != nil {
		return nil, err
	}
	// Forward a single JSON object unchanged instead of re-encoding it. That is the form that Clouddriver sends.
	verbatim := len(documents) == 1 && isSingleJSONObject(source.Manifests)
	if len(documents) > 1 {
		// Each step gets a copy of the command, which must not include the other manifests.
		if op, err = WithManifest(op, nil); err != nil {
			return nil, err
		}
		if int64(proto.Size(op))*int64(len(documents)) > limits.ExpansionBytes {
			return nil, fmt.Errorf("the flags of the command exceed %d MiB when repeated for each manifest; shorten them",
				limits.ExpansionBytes>>20)
		}
	}
	for i, manifest := range documents {
		if !selector.Matches(labels.Set(manifest.Labels())) {
			continue
		}
		step := Step{Op: op, Manifest: manifest}
		generated := op.GetCreate() != nil && generateName(manifest, fmt.Sprint(seed, "/", i))
		if generated || !verbatim {
			if step.Op, err = WithManifest(op, manifest); err != nil {
				return nil, err
			}
		}
		if step.Ref = manifest.Ref(); step.Ref.Namespace == "" {
			step.Ref.Namespace = source.Namespace
		}
		steps = append(steps, step)
	}
	return steps, nil
}

func isSingleJSONObject(manifests []byte) bool {
	var fields map[string]json.RawMessage
	return json.Unmarshal(manifests, &fields) == nil && fields["items"] == nil
}

// IsIdempotent reports whether running the step twice has the same effect as running it once.
func (s Step) IsIdempotent() bool {
	switch o := s.Op.GetOperation().(type) {
	case *linkv1.Operation_Apply, *linkv1.Operation_Replace, *linkv1.Operation_Scale, *linkv1.Operation_RolloutPause,
		*linkv1.Operation_RolloutResume:
		return true
	case *linkv1.Operation_Delete:
		return !s.IsRecreate && (o.Delete.GetIgnoreNotFound() || o.Delete.GetName() == "")
	case *linkv1.Operation_Patch:
		return o.Patch.GetType() != "json"
	}
	return false
}

// NeedsFingerprint reports whether the rollout records the fingerprint of a step's object after the change.
func NeedsFingerprint(step Step) bool {
	return !step.IsTrafficPatch && step.Op.GetDelete() == nil &&
		(step.Manifest != nil || !step.IsIdempotent() || step.Ref.IsWorkload() || step.Op.GetPatch() != nil)
}

// UsesSourceCapacity reports whether a step's manifest has Spinnaker's use-source-capacity strategy, with which each
// member keeps its own number of replicas.
func UsesSourceCapacity(step Step) bool {
	return step.Manifest.Annotation("strategy.spinnaker.io/use-source-capacity") == "true" &&
		step.Ref.HasKind("deployment", "replicaSet", "statefulSet")
}

// HasPodTemplate reports whether a custom resource runs pods from a template, as an Argo Rollout does.
func HasPodTemplate(o kube.Object) bool {
	return o.NestedObject("spec", "template", "spec")["containers"] != nil ||
		o.NestedObject("spec", "workloadRef") != nil
}

func (p *Plan) writeSet() map[string]string {
	writeSet := map[string]string{}
	for _, step := range p.Steps {
		if step.Ref.Name == "" || step.IsTrafficPatch {
			continue
		}
		digest := ""
		if step.Manifest != nil && !step.IsRecreate {
			digest = kube.HashJSON([]any{step.Ref.Name, step.Manifest.Content()})
		}
		AddWrite(writeSet, step.Ref.Key(), digest)
		// Also add the unversioned name, so that a rollout of a new ReplicaSet or ConfigMap version supersedes a
		// rollout of the previous version.
		if base := step.Ref; step.Manifest.IsVersioned() {
			base.Name, _, _ = step.Manifest.Version()
			AddWrite(writeSet, base.Key(), digest)
		}
	}
	return writeSet
}

// AddWrite records in writeSet that a rollout changes the object with the given key (see Plan.WriteSet). If writeSet
// already has a different digest for key, AddWrite stores an empty digest. An empty digest conflicts with every other
// rollout that changes the object.
func AddWrite(writeSet map[string]string, key, digest string) {
	if existing, found := writeSet[key]; found && existing != digest {
		digest = ""
	}
	writeSet[key] = digest
}

// WriteSetsConflict reports whether the write sets of two rollouts change the same object in different ways.
func WriteSetsConflict(a, b map[string]string) bool {
	for key, digest := range a {
		if other, found := b[key]; found && (digest == "" || digest != other) {
			return true
		}
	}
	return false
}

// IsRoutine reports whether a step scales or restarts whichever version runs.
func (s Step) IsRoutine() bool { return s.Op.GetScale() != nil || s.Op.GetRolloutRestart() != nil }

// generateName sets metadata.name if the manifest has only metadata.generateName, and reports whether it did. The name
// has the API server's format, but its suffix is derived from seed.
func generateName(o kube.Object, seed string) bool {
	const (
		alphabet     = "bcdfghjklmnpqrstvwxz2456789"
		suffixLength = 5
		maxPrefix    = 63 - suffixLength
	)
	metadata := o.NestedObject("metadata")
	prefix := metadata.StringField("generateName")
	if prefix == "" || metadata.StringField("name") != "" {
		return false
	}
	name, sum := []byte(prefix[:min(len(prefix), maxPrefix)]), sha256.Sum256([]byte(seed))
	for _, b := range sum[:suffixLength] {
		name = append(name, alphabet[int(b)%len(alphabet)])
	}
	metadata["name"] = string(name)
	return true
}
