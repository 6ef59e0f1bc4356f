package execute

import (
	"crypto/rand"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file reconstructs the operation with which Spinnaker would deploy a resource again.

// redeployAnnotation makes a manifest differ from the live resource. Without a difference, an apply sends no request,
// and the API server skips its check for RBAC escalation.
const redeployAnnotation = "fairlead.io/dry-run"

type deployStrategy int

const (
	strategyApply deployStrategy = iota
	strategyServerSideApply
	strategyReplace
	strategyCreate
)

// deployStrategyOf follows Clouddriver's CanDeploy, except that only Jobs are created again. A second copy of another
// kind would compete with the live resource for quotas, ports and addresses.
func deployStrategyOf(live *unstructured.Unstructured) deployStrategy {
	has := func(strategy, value string) bool {
		return strings.EqualFold(live.GetAnnotations()["strategy.spinnaker.io/"+strategy], value)
	}
	isJob := live.GroupVersionKind().GroupKind() == schema.GroupKind{Group: batchv1.GroupName, Kind: "Job"}
	isAlwaysCreated := live.GetGenerateName() != "" || has("recreate", "true")

	switch {
	case isJob && isAlwaysCreated:
		return strategyCreate
	case has("replace", "true"):
		return strategyReplace
	case has("server-side-apply", "true"), has("server-side-apply", "force-conflicts"):
		return strategyServerSideApply
	default:
		return strategyApply
	}
}

// verb returns the RBAC verb that the strategy needs.
func (s deployStrategy) verb() string {
	switch s {
	case strategyCreate:
		return "create"
	case strategyReplace:
		return "update"
	default:
		return "patch"
	}
}

// lastAppliedManifest returns the manifest in a resource's last-applied annotation, or nil if there is none.
func lastAppliedManifest(live *unstructured.Unstructured) *unstructured.Unstructured {
	manifest := &unstructured.Unstructured{}
	if manifest.UnmarshalJSON([]byte(live.GetAnnotations()[corev1.LastAppliedConfigAnnotation])) != nil {
		return nil
	}
	isSameKind := manifest.GroupVersionKind().GroupKind() == live.GroupVersionKind().GroupKind()
	if !isSameKind || manifest.GetName() != live.GetName() {
		return nil // A controller has copied the annotation from another resource.
	}

	manifest.SetNamespace(live.GetNamespace())
	// A manifest that was exported from a cluster has outdated preconditions.
	if manifest.GetResourceVersion() != "" {
		manifest.SetResourceVersion(live.GetResourceVersion())
	}
	if manifest.GetUID() != "" {
		manifest.SetUID(live.GetUID())
	}
	return manifest
}

// liveManifest returns a copy of a resource without the fields that only the cluster writes.
func liveManifest(live *unstructured.Unstructured) *unstructured.Unstructured {
	manifest := live.DeepCopy()
	delete(manifest.Object, "status")
	for _, field := range []string{"uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp",
		"deletionGracePeriodSeconds", "managedFields", "selfLink"} {
		unstructured.RemoveNestedField(manifest.Object, "metadata", field)
	}
	unstructured.RemoveNestedField(manifest.Object, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	return manifest
}

// removeGeneratedSelector removes the selector and the labels that the API server derives from a Job's UID.
func removeGeneratedSelector(job map[string]any) {
	if isManual, _, _ := unstructured.NestedBool(job, "spec", "manualSelector"); isManual {
		return
	}
	unstructured.RemoveNestedField(job, "spec", "selector")
	for _, label := range []string{"controller-uid", batchv1.ControllerUidLabel} {
		unstructured.RemoveNestedField(job, "metadata", "labels", label)
		unstructured.RemoveNestedField(job, "spec", "template", "metadata", "labels", label)
	}
}

// newRedeployOperation returns the operation that deploys manifest, which it modifies.
func newRedeployOperation(strategy deployStrategy, manifest *unstructured.Unstructured) (*linkv1.Operation, error) {
	annotations := manifest.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[redeployAnnotation] = rand.Text()
	manifest.SetAnnotations(annotations)
	if strategy == strategyCreate {
		manifest.SetGenerateName("")
		removeGeneratedSelector(manifest.Object)
	}
	content, err := manifest.MarshalJSON()
	if err != nil {
		return nil, err
	}

	op := &linkv1.Operation{}
	switch strategy {
	case strategyCreate:
		op.Operation = &linkv1.Operation_Create{Create: &linkv1.Create{Manifests: content}}
	case strategyReplace:
		op.Operation = &linkv1.Operation_Replace{Replace: &linkv1.Replace{Manifests: content}}
	case strategyServerSideApply:
		// Force conflicts, because a live resource includes the fields of other managers.
		apply := &linkv1.Apply{Manifests: content, ServerSide: true, ForceConflicts: true}
		op.Operation = &linkv1.Operation_Apply{Apply: apply}
	default:
		op.Operation = &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: content}}
	}
	return op, nil
}
