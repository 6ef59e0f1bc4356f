package plan

import (
	"encoding/json"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// WithManifest returns a copy of an apply, create or replace operation in which manifest replaces the original
// manifests.
func WithManifest(op *linkv1.Operation, manifest kube.Object) (*linkv1.Operation, error) {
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
	s, _ := kube.ManifestInputOf(op)
	return &linkv1.Operation{
		Operation: &linkv1.Operation_Create{Create: &linkv1.Create{
			Manifests:    s.Manifests,
			Namespace:    s.Namespace,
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
