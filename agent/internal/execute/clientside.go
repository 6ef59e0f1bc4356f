package execute

import (
	"fmt"
	"io"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/resource"
	kubectlapply "k8s.io/kubectl/pkg/cmd/apply"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// maxConflictRetries is how often a conflicting change is retried. It matches kubectl.
	maxConflictRetries = 5
	// conflictRetryDelay is kubectl's delay before every retry except the first.
	conflictRetryDelay = time.Second
	// missingAnnotationWarning is copied from kubectl.
	missingAnnotationWarning = "resource %[1]s is missing the %[2]s annotation which is required by kubectl apply. " +
		"kubectl apply should only be used on resources created declaratively by either kubectl create " +
		"--save-config or kubectl apply. The missing annotation will be patched automatically."
)

// clientSideApplier applies one resource. It follows kubectl's ApplyOptions.applyOneObject and calls the same kubectl
// functions. It runs the steps itself, because the live resource can require a server-side apply, and because the apply
// must be retried after it loses a race with another writer.
type clientSideApplier struct {
	*execution

	op            *linkv1.Apply
	options       *kubectlapply.ApplyOptions
	warningOutput io.Writer
}

func (r *execution) applyClientSide(op *linkv1.Apply, info *resource.Info, manifest *unstructured.Unstructured) error {
	diagnostics := &warningWriter{warn: r.Warn}
	defer diagnostics.flush()
	options, err := r.applyOptions(op, false, false, diagnostics)
	if err != nil {
		return err
	}

	_ = options.Recorder.Record(manifest) // Like kubectl, ignore a failure to record the change cause.
	if generated := manifest.GetGenerateName(); info.Name == "" && generated != "" {
		return fmt.Errorf("from %s: cannot use generate name with apply", generated)
	}

	c := clientSideApplier{execution: r, op: op, options: options, warningOutput: diagnostics}
	return c.writeWithValidation(info, func(fieldValidation string) error {
		helper := newHelper(info, options.FieldManager, fieldValidation)
		return c.retryOnConflict(func() error { return c.applyOnce(helper, info, manifest.DeepCopy()) })
	})
}

// retryOnConflict retries change while it fails with Conflict or AlreadyExists. Both errors mean that nothing was
// changed.
func (r *execution) retryOnConflict(change func() error) error {
	for attempt := 0; ; attempt++ {
		err := change()
		if attempt == maxConflictRetries || !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err) {
			return err
		}
		if attempt > 0 {
			if err := backoff.Sleep(r.ctx, conflictRetryDelay); err != nil {
				return err
			}
		}
	}
}

// applyOnce creates the resource or updates it with a three-way merge.
func (c clientSideApplier) applyOnce(
	helper *resource.Helper, info *resource.Info, manifest *unstructured.Unstructured,
) error {
	info.Object = manifest
	if err := info.Get(); apierrors.IsNotFound(err) {
		return createWithLastApplied(helper, info, manifest)
	} else if err != nil {
		action := fmt.Sprintf("retrieving current configuration of:\n%s\nfrom server for:", info.String())
		return cmdutil.AddSourceToErr(action, info.Source, err)
	}
	live, ok := info.Object.(*unstructured.Unstructured)
	if !ok {
		return fmt.Errorf("the API server returned %T instead of a resource", info.Object)
	}
	if wasOversized(live) {
		// Only the field managers show what the previous deploy set. This apply restores the annotation for the next.
		return c.switchToServerSide(c.op, info, manifest)
	}

	if _, ok := live.GetAnnotations()[corev1.LastAppliedConfigAnnotation]; !ok {
		c.Warn(fmt.Sprintf(missingAnnotationWarning, info.ObjectName(), corev1.LastAppliedConfigAnnotation))
	}
	modified, err := util.GetModifiedConfiguration(manifest, true, unstructured.UnstructuredJSONScheme)
	if err != nil {
		action := fmt.Sprintf("retrieving modified configuration from:\n%s\nfor:", info.String())
		return cmdutil.AddSourceToErr(action, info.Source, err)
	}
	patcher := &kubectlapply.Patcher{
		Mapping: info.Mapping, Helper: helper, Overwrite: c.options.Overwrite, OpenAPIV3Root: c.options.OpenAPIV3Root,
		// Disable kubectl's retries, which cannot be canceled. applyClientSide retries instead.
		Retries: -1,
	}
	patch, patched, err := patcher.Patch(live, modified, info.Source, info.Namespace, info.Name, c.warningOutput)
	if err != nil {
		return cmdutil.AddSourceToErr(fmt.Sprintf("applying patch:\n%s\nto:\n%v\nfor:", patch, info), info.Source, err)
	}
	_ = info.Refresh(patched, true)
	kubectlapply.WarnIfDeleting(info.Object, c.warningOutput)
	return nil
}

// createWithLastApplied creates a resource with the last-applied annotation.
func createWithLastApplied(helper *resource.Helper, info *resource.Info, manifest *unstructured.Unstructured) error {
	if err := util.CreateApplyAnnotation(manifest, unstructured.UnstructuredJSONScheme); err != nil {
		return cmdutil.AddSourceToErr("creating", info.Source, err)
	}
	removeNulls(manifest.Object)
	created, err := helper.Create(info.Namespace, true, manifest)
	if err != nil {
		return cmdutil.AddSourceToErr("creating", info.Source, err)
	}
	_ = info.Refresh(created, true)
	return nil
}

// removeNulls removes null fields, as a merge with an existing resource would. Null list items are kept.
func removeNulls(value any) {
	switch v := value.(type) {
	case map[string]any:
		for name, inner := range v {
			if inner == nil {
				delete(v, name)
			} else {
				removeNulls(inner)
			}
		}
	case []any:
		for _, item := range v {
			removeNulls(item)
		}
	}
}
