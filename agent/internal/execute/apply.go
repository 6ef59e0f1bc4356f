package execute

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/resource"
	kubectlapply "k8s.io/kubectl/pkg/cmd/apply"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/util"

	"github.com/fairlead/fairlead/agent/internal/config"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// apply runs kubectl's apply: either a client-side three-way merge with the last-applied annotation, or a server-side
// apply with migration of field managers.
func (r *execution) apply(op *linkv1.Apply) error {
	result, err := r.readManifests(op.GetManifests(), op.GetNamespace(), op.GetLabelSelector())
	if err != nil {
		return err
	}
	infos, readErr := result.Infos()
	if len(infos) == 0 {
		if readErr == nil {
			readErr = errors.New("no objects passed to apply")
		}
		return readErr
	}
	var client, server []*resource.Info
	if op.GetServerSide() {
		server = infos
	} else {
		client, server = r.splitByApplyMode(infos)
	}
	// If the deploy stage did not request server-side apply, force conflicts. That overwrites other managers' fields,
	// as client-side apply does.
	force := op.GetForceConflicts() || !op.GetServerSide()
	err = aggregateErrors([]error{readErr, r.applyClientSide(op, client), r.applyServerSide(op, server, force)})
	if err != nil {
		return err
	}
	objects := objectsOf(infos)
	for _, object := range objects {
		r.waitForCRD(object)
	}
	return r.printObjects(objects)
}

// maxAnnotationBytes is the API server's limit on the total size of a resource's annotations.
const maxAnnotationBytes = validation.TotalAnnotationSizeLimitB

// splitByApplyMode splits infos into client-side and server-side applies. A resource is applied server-side if the
// configuration or manifest requests it, or if it is too large for the last-applied annotation.
func (r *execution) splitByApplyMode(infos []*resource.Info) (client, server []*resource.Info) {
	for _, info := range infos {
		if r.isServerSideRequested(info) {
			server = append(server, info)
			continue
		}
		// An invalid or unnamed manifest also goes to client-side apply, which returns the error for it.
		if fits, err := canStoreLastApplied(info.Object); err != nil || fits || info.Name == "" {
			client = append(client, info)
			continue
		}
		server = append(server, info)
		r.Warn(fmt.Sprintf("using server-side apply for %s because its last applied configuration exceeds the annotation size limit of %d bytes", info.ObjectName(), maxAnnotationBytes))
	}
	return client, server
}

// isServerSideRequested reports whether the configuration or the manifest requests server-side apply.
func (r *execution) isServerSideRequested(info *resource.Info) bool {
	if info.Name == "" {
		return false // Fall back to client-side apply, which returns the error for a missing name.
	}
	annotation, kind := "", info.Mapping.GroupVersionKind
	if m, err := meta.Accessor(info.Object); err == nil {
		annotation = m.GetAnnotations()[config.ServerSideAnnotation]
	}
	return r.serverSideApply.Applies(kind.Kind, kind.Group, annotation)
}

// canStoreLastApplied reports whether object's last applied configuration fits in its annotations.
func canStoreLastApplied(object runtime.Object) (bool, error) {
	// GetModifiedConfiguration leaves an empty annotation in its argument, so pass a copy.
	clone := object.DeepCopyObject()
	configuration, err := util.GetModifiedConfiguration(clone, false, unstructured.UnstructuredJSONScheme)
	if err != nil {
		return false, err
	}
	size := len(corev1.LastAppliedConfigAnnotation) + len(configuration)
	if m, err := meta.Accessor(object); err == nil {
		for name, value := range m.GetAnnotations() {
			if name != corev1.LastAppliedConfigAnnotation {
				size += len(name) + len(value)
			}
		}
	}
	return size <= maxAnnotationBytes, nil
}

// applyServerSide applies infos server-side. It also removes obsolete fields that were applied under another manager
// name.
func (r *execution) applyServerSide(op *linkv1.Apply, infos []*resource.Info, force bool) error {
	if len(infos) == 0 {
		return nil
	}
	target := targetFieldManager{
		name: op.GetFieldManager(), operation: metav1.ManagedFieldsOperationApply,
		adoptsClientSide: !op.GetServerSide(),
	}
	target.name = cmp.Or(target.name, defaultServerSideManager)
	var ready []*resource.Info
	var errs []error
	for _, info := range infos {
		if err := r.prepareServerSide(info, target); err != nil {
			errs = append(errs, err)
			continue
		}
		ready = append(ready, info)
	}
	if len(ready) == 0 {
		return aggregateErrors(errs)
	}
	diagnostics := &warningWriter{warn: r.Warn}
	o, err := r.applyOptions(op, true, force, diagnostics)
	if err != nil {
		return err
	}
	o.SetObjects(ready)
	o.PostProcessorFn = nil // Disable kubectl's printing, because execution.apply prints the results.
	errs = append(errs, o.Run())
	diagnostics.flush()
	return aggregateErrors(errs)
}

func (r *execution) prepareServerSide(info *resource.Info, target targetFieldManager) error {
	if info.Name == "" {
		return nil // Skip the preparation. kubectl's apply returns the error for a missing name.
	}
	exists, err := r.adoptServerSide(info, target)
	if err != nil || !target.adoptsClientSide {
		return err
	}
	return emulateClientSide(info.Object, exists)
}

// emulateClientSide prepares a manifest for a server-side apply that the deploy stage did not request, so that the
// result matches a client-side apply.
//
// It clears the server-generated metadata of a manifest that was exported from a cluster, because only client-side
// apply tolerates that metadata. It also adds the last-applied annotation unless the annotation is too large.
// Clouddriver uses the annotation to find an existing version, and the API server keeps it up to date.
func emulateClientSide(object runtime.Object, exists bool) error {
	m, err := meta.Accessor(object)
	if err != nil {
		return err
	}
	m.SetManagedFields(nil)
	if !exists {
		m.SetResourceVersion("")
		m.SetUID("")
	}
	if fits, err := canStoreLastApplied(object); err != nil || !fits {
		annotations := m.GetAnnotations()
		delete(annotations, corev1.LastAppliedConfigAnnotation)
		m.SetAnnotations(annotations)
		return err
	}
	return util.CreateApplyAnnotation(object, unstructured.UnstructuredJSONScheme)
}

// applyOptions builds the options that the equivalent kubectl command line would produce.
func (r *execution) applyOptions(
	op *linkv1.Apply, serverSide, force bool, diagnostics io.Writer,
) (*kubectlapply.ApplyOptions, error) {
	streams := genericiooptions.IOStreams{In: strings.NewReader(""), Out: io.Discard, ErrOut: diagnostics}
	flags := kubectlapply.NewApplyFlags(streams)
	command := &cobra.Command{Use: "apply"}
	flags.AddFlags(command)
	flagValues := map[string]string{"filename": "-", "output": "json"}
	if serverSide {
		flagValues["server-side"] = "true"
	}
	if force {
		flagValues["force-conflicts"] = "true"
	}
	if m := op.GetFieldManager(); m != "" {
		flagValues["field-manager"] = m
	}
	for name, value := range flagValues {
		if err := command.Flags().Set(name, value); err != nil {
			return nil, err
		}
	}
	o, err := flags.ToOptions(cmdutil.NewFactory(r), command, "kubectl", nil)
	if err != nil {
		return nil, err
	}
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o.Recorder = newRecorder(op.GetChangeCause())
	o.OpenAPIV3Root = openAPIRoot{ctx: r.ctx, schemas: r.schemas, client: r.Client, createdAt: time.Now()}
	return o, nil
}

// warningWriter collects kubectl's standard error and reports it as warnings.
type warningWriter struct {
	warn   func(string)
	buffer strings.Builder
}

func (w *warningWriter) Write(p []byte) (int, error) { return w.buffer.Write(p) }

func (w *warningWriter) flush() {
	text := strings.TrimSpace(w.buffer.String())
	w.buffer.Reset()
	if text == "" {
		return
	}
	for _, warning := range strings.Split("\n"+text, "\nWarning: ") {
		if warning = strings.TrimSpace(warning); warning != "" {
			w.warn(warning)
		}
	}
}
