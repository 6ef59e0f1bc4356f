package prefetch

import (
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newRead returns the Get for a reference with a name, and otherwise the List of its kind and namespace.
func newRead(ref kube.Ref, caller *linkv1.Caller) *linkv1.Operation {
	if ref.Name == "" {
		list := &linkv1.List{Kinds: []string{ref.Kind}, Namespace: ref.Namespace}
		return &linkv1.Operation{Caller: caller, Operation: &linkv1.Operation_List{List: list}}
	}
	get := &linkv1.Get{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}
	return &linkv1.Operation{Caller: caller, Operation: &linkv1.Operation_Get{Get: get}}
}

// parseRead reverses newRead. It returns false for every other operation, such as a List with a selector.
func parseRead(op *linkv1.Operation) (kube.Ref, bool) {
	ref := kube.RefOf(op.GetGet())
	if kinds := op.GetList().GetKinds(); len(kinds) > 0 {
		ref = kube.Ref{Kind: kinds[0], Namespace: op.GetList().GetNamespace()}
	}
	return ref, proto.Equal(op, newRead(ref, op.GetCaller()))
}
