package plan

import (
	"cmp"
	"encoding/json"
	"errors"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// manifestInput is the input of an apply, a create or a replace.
type manifestInput struct {
	manifests           []byte
	namespace, selector string
}

func manifestsOf(op *linkv1.Operation) (manifestInput, bool) {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Apply:
		return manifestInput{o.Apply.GetManifests(), o.Apply.GetNamespace(), o.Apply.GetLabelSelector()}, true
	case *linkv1.Operation_Create:
		return manifestInput{o.Create.GetManifests(), o.Create.GetNamespace(), o.Create.GetLabelSelector()}, true
	case *linkv1.Operation_Replace:
		return manifestInput{manifests: o.Replace.GetManifests(), namespace: o.Replace.GetNamespace()}, true
	}
	return manifestInput{}, false
}

// Manifests returns the manifests of an apply, a create or a replace, and nil for other operations.
func Manifests(op *linkv1.Operation) []byte {
	s, _ := manifestsOf(op)
	return s.manifests
}

// ChangedObjects returns the objects that an operation may change, regardless of its label selector. It returns an
// error for a read.
func ChangedObjects(op *linkv1.Operation) (refs []Ref, err error) {
	source, hasManifests := manifestsOf(op)
	if !hasManifests {
		ref, err := targetRef(op)
		if err != nil {
			return nil, err
		}
		return []Ref{ref}, nil
	}
	manifests, err := DecodeManifests(source.manifests)
	for _, manifest := range manifests {
		ref := manifest.Ref()
		ref.Namespace = cmp.Or(ref.Namespace, source.namespace)
		refs = append(refs, ref)
	}
	return refs, err
}

// targetRef returns the object that an operation without manifests changes. It returns an error for an unknown
// operation, so that a new operation cannot bypass the checks of a rollout.
func targetRef(op *linkv1.Operation) (Ref, error) {
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Delete:
		return RefOf(o.Delete), nil
	case *linkv1.Operation_Scale:
		return RefOf(o.Scale), nil
	case *linkv1.Operation_Patch:
		return RefOf(o.Patch), nil
	case *linkv1.Operation_RolloutUndo:
		return RefOf(o.RolloutUndo), nil
	case *linkv1.Operation_RolloutPause:
		return RefOf(o.RolloutPause), nil
	case *linkv1.Operation_RolloutResume:
		return RefOf(o.RolloutResume), nil
	case *linkv1.Operation_RolloutRestart:
		return RefOf(o.RolloutRestart), nil
	}
	return Ref{}, errors.New("this operation is not supported for a group")
}

// WithManifest returns a copy of an apply, create or replace operation in which manifest replaces the original
// manifests.
func WithManifest(op *linkv1.Operation, manifest Object) (*linkv1.Operation, error) {
	content, err := json.Marshal(manifest)
	op = proto.CloneOf(op)
	switch o := op.GetOperation().(type) {
	case *linkv1.Operation_Apply:
		o.Apply.Manifests = content
	case *linkv1.Operation_Create:
		o.Create.Manifests = content
	case *linkv1.Operation_Replace:
		o.Replace.Manifests = content
	}
	return op, err
}

// AsCreate converts an apply or a replace to a create with the same manifest.
func AsCreate(op *linkv1.Operation) *linkv1.Operation {
	s, _ := manifestsOf(op)
	return &linkv1.Operation{
		Operation: &linkv1.Operation_Create{Create: &linkv1.Create{
			Manifests:    s.manifests,
			Namespace:    s.namespace,
			FieldManager: op.GetReplace().GetFieldManager(),
			ChangeCause:  op.GetReplace().GetChangeCause(),
		}},
		Caller: op.GetCaller(),
	}
}

// AsPatch returns the patch that a patch, a pause or a resume sends, and nil for other operations.
func AsPatch(op *linkv1.Operation) *linkv1.Patch {
	switch {
	case op.GetRolloutPause() != nil:
		return &linkv1.Patch{Type: "merge", Patch: []byte(`{"spec":{"paused":true}}`)}
	case op.GetRolloutResume() != nil:
		return &linkv1.Patch{Type: "merge", Patch: []byte(`{"spec":{"paused":null}}`)}
	}
	return op.GetPatch()
}

// AsDryRun returns the server-side dry run of an operation.
func AsDryRun(op *linkv1.Operation) *linkv1.Operation {
	return &linkv1.Operation{
		Operation: &linkv1.Operation_Rehearsal{Rehearsal: &linkv1.Rehearsal{Operation: op}},
		Caller:    op.GetCaller(),
	}
}
