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
	// looks is how often a change in between is answered by looking again, as often as kubectl does.
	maxConflictRetries = 5
	// lookPause is what kubectl waits before each look but the first.
	conflictRetryDelay = time.Second
	// missingAnnotation is kubectl's warning.
	missingAnnotationWarning = "resource %[1]s is missing the %[2]s annotation which is required by kubectl apply. " +
		"kubectl apply should only be used on resources created declaratively by either kubectl create " +
		"--save-config or kubectl apply. The missing annotation will be patched automatically."
)

// clientSide applies objects one after the other as kubectl's client-side apply does (ApplyOptions.applyOneObject),
// with kubectl's functions. The steps are taken apart here for two reasons: the object before the change tells what
// others deployed (adopt.go), and a refusal that says that somebody else was quicker is answered by looking again.
type clientSideApplier struct {
	*execution

	options     *kubectlapply.ApplyOptions
	diagnostics io.Writer
}

// applyClientSide applies objects, all of them even if some fail. What they are afterwards is in infos.
func (r *execution) applyClientSide(op *linkv1.Apply, infos []*resource.Info) error {
	if len(infos) == 0 {
		return nil
	}
	diagnostics := &warningWriter{warn: r.Warn}
	o, err := r.applyOptions(op, false, false, diagnostics)
	if err != nil {
		return err
	}
	c := clientSideApplier{execution: r, options: o, diagnostics: diagnostics}
	errs := make([]error, 0, len(infos))
	for _, info := range infos {
		errs = append(errs, c.apply(info))
	}
	diagnostics.flush()
	return aggregateErrors(errs)
}

func (c clientSideApplier) apply(info *resource.Info) error {
	manifest, ok := info.Object.(*unstructured.Unstructured)
	if !ok {
		return fmt.Errorf("the manifest for %s has the unexpected type %T", info.Name, info.Object)
	}
	_ = c.options.Recorder.Record(manifest) // as kubectl: that the cause cannot be written down is no reason to stop
	if generated := manifest.GetGenerateName(); info.Name == "" && generated != "" {
		return fmt.Errorf("from %s: cannot use generate name with apply", generated)
	}
	return c.retryOnConflict(func() error { return c.applyOnce(info, manifest.DeepCopy()) })
}

// untilFirst looks and changes again as long as somebody else created or changed the object in between: both refusals
// say that nothing was done.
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

// applyOnce creates the object, or changes it by a three-way merge.
func (c clientSideApplier) applyOnce(info *resource.Info, manifest *unstructured.Unstructured) error {
	info.Object = manifest
	helper := resource.NewHelper(info.Client, info.Mapping).
		WithFieldManager(c.options.FieldManager).
		WithFieldValidation(c.options.ValidationDirective)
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
	if _, ok := live.GetAnnotations()[corev1.LastAppliedConfigAnnotation]; !ok {
		c.Warn(fmt.Sprintf(missingAnnotationWarning, info.ObjectName(), corev1.LastAppliedConfigAnnotation))
	}
	current, modified, err := prepareMerge(live, manifest, c.options.FieldManager)
	if err != nil {
		action := fmt.Sprintf("retrieving modified configuration from:\n%s\nfor:", info.String())
		return cmdutil.AddSourceToErr(action, info.Source, err)
	}
	patcher := &kubectlapply.Patcher{
		Mapping: info.Mapping, Helper: helper, Overwrite: c.options.Overwrite,
		OpenAPIGetter: c.options.OpenAPIGetter, OpenAPIV3Root: c.options.OpenAPIV3Root,
		Retries: -1, // apply tries again, and looks at who owns the fields then too
	}
	patch, patched, err := patcher.Patch(current, modified, info.Source, info.Namespace, info.Name, c.diagnostics)
	if err != nil {
		return cmdutil.AddSourceToErr(fmt.Sprintf("applying patch:\n%s\nto:\n%v\nfor:", patch, info), info.Source, err)
	}
	_ = info.Refresh(patched, true)
	kubectlapply.WarnIfDeleting(info.Object, c.diagnostics)
	if err := c.adoptClientSide(info, c.options.FieldManager); err != nil {
		if c.ctx.Err() != nil {
			return err
		}
		// As kubectl does when it cannot take over fields.
		c.Warn(err.Error() + "; the resource was applied, and the next deployment will retry this step")
	}
	return nil
}

// createApplied creates an object with its last applied configuration.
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

// withoutNulls removes fields that are null, as the merge with an object that is there would. Items of lists stay.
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
