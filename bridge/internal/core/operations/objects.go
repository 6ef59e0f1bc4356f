package operations

import (
	"cmp"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxObjectKeysBytes is the size of the column that stores the keys. It holds about 1,500 of them.
const maxObjectKeysBytes = 1<<16 - 1

// ObjectKeys returns the value of store.Operation.ObjectKeys for a mutation. outcome is nil until the mutation ends.
func ObjectKeys(op *linkv1.Operation, outcome *linkv1.Outcome) string {
	refs, err := kube.ChangedObjects(op)
	if selector := cmp.Or(op.GetApply().GetLabelSelector(), op.GetCreate().GetLabelSelector()); selector != "" {
		refs = selectManifests(refs, kube.Manifests(op), selector)
	}
	// Only the result of a delete has the names that a selector matched, and the account's default namespace.
	if op.GetDelete() != nil && outcome.GetState() == linkv1.Outcome_STATE_DONE &&
		(op.GetDelete().GetName() == "" || len(outcome.GetEffects()) > 0) {
		refs = nil
		for _, effect := range outcome.GetEffects() {
			refs = append(refs, kube.Ref{Kind: cmp.Or(effect.GetResource(), op.GetDelete().GetKind()),
				Namespace: effect.GetNamespace(), Name: effect.GetName()})
		}
	}
	var keys []string
	size := 0
	for _, ref := range refs {
		// A generated name is unknown, but it is never that of an existing object.
		if ref.Name != "" || op.GetDelete() != nil {
			key := ref.Key()
			keys = append(keys, key)
			size += len(key)
		}
		if size > maxObjectKeysBytes {
			break // Each further key could repeat a long --namespace.
		}
	}
	lines := strings.Join(keys, "\n") + "\n"
	if err != nil || len(lines) > maxObjectKeysBytes {
		return "//\n" // Any object may have changed.
	}
	return lines
}

// selectManifests returns the references of the manifests that a label selector matches. refs has one for each
// manifest.
func selectManifests(refs []kube.Ref, manifests []byte, labelSelector string) (selected []kube.Ref) {
	objects, decodeErr := kube.DecodeManifests(manifests)
	selector, err := labels.Parse(labelSelector)
	if decodeErr != nil || err != nil {
		return refs
	}
	for i, o := range objects {
		if selector.Matches(labels.Set(o.Labels())) {
			selected = append(selected, refs[i])
		}
	}
	return selected
}
