package execute

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/cli-runtime/pkg/resource"
	"k8s.io/client-go/util/csaupgrade"
	"k8s.io/kubectl/pkg/util"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// defaultServerSideManager is kubectl's default field manager for server-side apply.
	defaultServerSideManager = "kubectl"
	// maxAnnotationBytes is the API server's limit on the total size of a resource's annotations.
	maxAnnotationBytes = validation.TotalAnnotationSizeLimitB
)

// applyServerSide runs kubectl's server-side apply for the manifest in info.
func (r *execution) applyServerSide(op *linkv1.Apply, info *resource.Info, force bool) error {
	diagnostics := &warningWriter{warn: r.Warn}
	defer diagnostics.flush()
	options, err := r.applyOptions(op, true, force, diagnostics)
	if err != nil {
		return err
	}

	options.SetObjects([]*resource.Info{info})
	options.PostProcessorFn = nil // Disable kubectl's printing, because execution.apply prints the results.
	return options.Run()
}

// switchToServerSide applies a manifest server-side although the stage asked for client-side apply. It keeps what the
// stage relies on: the apply overwrites other managers' values, removes the fields that the manifest has dropped, and
// accepts a manifest that was exported from a cluster.
func (r *execution) switchToServerSide(
	op *linkv1.Apply, info *resource.Info, manifest *unstructured.Unstructured,
) error {
	exists, err := r.migrateClientSideFields(info, cmp.Or(op.GetFieldManager(), defaultServerSideManager))
	if err != nil {
		return err
	}

	manifest.SetManagedFields(nil)
	if !exists {
		manifest.SetResourceVersion("")
		manifest.SetUID("")
	}
	if err := annotateLastApplied(manifest); err != nil {
		return err
	}

	info.Object = manifest
	return r.applyServerSide(op, info, true)
}

// migrateClientSideFields gives manager the fields of earlier client-side applies, and reports whether the resource
// exists. kubectl runs the same migration after its apply. That is too late for an oversized manifest, whose apply
// removes the annotation by which the migration finds those fields.
func (r *execution) migrateClientSideFields(info *resource.Info, manager string) (exists bool, err error) {
	helper := resource.NewHelper(info.Client, info.Mapping)
	err = r.retryOnConflict(func() error {
		live, err := helper.Get(info.Namespace, info.Name)
		if err != nil {
			return err
		}
		patch, err := csaupgrade.UpgradeManagedFieldsPatch(live, clientSideManagers(live.(metav1.Object)), manager)
		if err != nil || patch == nil {
			return err
		}
		_, err = helper.Patch(info.Namespace, info.Name, types.JSONPatchType, patch, nil)
		return err
	})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("migrate %s to server-side apply: %w", info.ObjectName(), err)
	}
	return true, nil
}

// clientSideManagers returns the field managers that kubectl takes for client-side applies.
func clientSideManagers(live metav1.Object) sets.Set[string] {
	annotation := fieldpath.NewSet(annotationPath(corev1.LastAppliedConfigAnnotation))
	owners := csaupgrade.FindFieldsOwners(live.GetManagedFields(), metav1.ManagedFieldsOperationUpdate, annotation)

	names := sets.New[string]()
	for _, owner := range owners {
		names.Insert(owner.Manager)
	}
	return names
}

func annotationPath(name string) fieldpath.Path {
	return fieldpath.MakePathOrDie("metadata", "annotations", name)
}

// annotateLastApplied adds the last-applied annotation, by which Clouddriver finds an existing version. An oversized
// manifest gets link.OversizedAnnotation instead.
func annotateLastApplied(manifest *unstructured.Unstructured) error {
	if !isOversized(manifest) {
		return util.CreateApplyAnnotation(manifest, unstructured.UnstructuredJSONScheme)
	}

	annotations := map[string]string{link.OversizedAnnotation: "true"}
	for name, value := range manifest.GetAnnotations() {
		if name != corev1.LastAppliedConfigAnnotation {
			annotations[name] = value
		}
	}
	manifest.SetAnnotations(annotations)
	return nil
}

// isOversized reports whether the last-applied annotation would make the annotations of manifest too large.
func isOversized(manifest *unstructured.Unstructured) bool {
	annotated := manifest.DeepCopy()
	if err := util.CreateApplyAnnotation(annotated, unstructured.UnstructuredJSONScheme); err != nil {
		return false // Client-side apply returns the same error, in kubectl's words.
	}
	return validation.ValidateAnnotationsSize(annotated.GetAnnotations()) != nil
}

// wasOversized reports whether the last apply of a live resource had an oversized manifest. Any other resource without
// the last-applied annotation may have another tool's fields, which a client-side apply must keep.
func wasOversized(live *unstructured.Unstructured) bool {
	annotations := live.GetAnnotations()
	return annotations[link.OversizedAnnotation] != "" && annotations[corev1.LastAppliedConfigAnnotation] == ""
}
