package execute

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/resource"
	kubectlapply "k8s.io/kubectl/pkg/cmd/apply"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"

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
	errs := []error{readErr}
	for _, info := range infos {
		errs = append(errs, r.applyResource(op, info))
	}
	if err := aggregateErrors(errs); err != nil {
		return err
	}
	objects := objectsOf(infos)
	for _, object := range objects {
		r.waitForCRD(object)
	}
	return r.printObjects(objects)
}

// applyResource applies one manifest, and stores the resulting resource in info.
func (r *execution) applyResource(op *linkv1.Apply, info *resource.Info) error {
	if op.GetServerSide() {
		return r.applyServerSide(op, info, op.GetForceConflicts())
	}

	manifest, ok := info.Object.(*unstructured.Unstructured)
	if !ok {
		return fmt.Errorf("the manifest for %s has the unexpected type %T", info.Name, info.Object)
	}
	if info.Name == "" {
		return r.applyClientSide(op, info, manifest) // Client-side apply has kubectl's error for a missing name.
	}

	kind := info.Mapping.GroupVersionKind
	if r.serverSideApply.Applies(kind.Kind, kind.Group, manifest.GetAnnotations()[config.ServerSideAnnotation]) {
		return r.switchToServerSide(op, info, manifest)
	}
	if isOversized(manifest) {
		r.Warn(fmt.Sprintf("using server-side apply for %s because its last applied configuration exceeds the "+
			"annotation size limit of %d bytes", info.ObjectName(), maxAnnotationBytes))
		return r.switchToServerSide(op, info, manifest)
	}
	return r.applyClientSide(op, info, manifest)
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
