package execute

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/cli-runtime/pkg/resource"
	cmdutil "k8s.io/kubectl/pkg/cmd/util"
	"k8s.io/kubectl/pkg/scheme"
	"k8s.io/kubectl/pkg/util"
	"k8s.io/kubectl/pkg/validation"

	"github.com/fairlead/fairlead/internal/safeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// stdinSource is kubectl's name for standard input in messages.
const stdinSource = "STDIN"

// readManifests parses manifests as kubectl parses standard input. It first checks that the API server is reachable,
// because kubectl would report a connection failure as a validation error.
func (r *execution) readManifests(manifests []byte, namespace, selector string) (*resource.Result, error) {
	if err := safeyaml.CheckManifests(manifests); err != nil { // The agent does not rely on the bridge for its limits.
		return nil, fmt.Errorf("cannot read the manifests: %w", err)
	}
	if _, err := r.ToDiscoveryClient(); err != nil {
		return nil, err
	}
	//nolint:forbidigo // safeyaml has measured the stream
	b := resource.NewBuilder(r).
		Unstructured().
		Schema(serverValidationSchema()).
		ContinueOnError().
		NamespaceParam(r.namespaceOrDefault(namespace)).DefaultNamespace().
		Stream(bytes.NewReader(manifests), stdinSource).
		LabelSelectorParam(selector).
		Flatten()
	if namespace != "" {
		b = b.RequireNamespace()
	}
	result := b.Do()
	return result, result.Err()
}

// serverValidationSchema checks only that a manifest has an apiVersion and a kind. It leaves the rest to server-side
// field validation, as kubectl does since Kubernetes 1.25.
func serverValidationSchema() validation.Schema {
	return validation.NewParamVerifyingSchema(validation.NoDoubleKeySchema{}, fieldValidationVerifier{},
		metav1.FieldValidationStrict)
}

type fieldValidationVerifier struct{}

func (fieldValidationVerifier) HasSupport(schema.GroupVersionKind) error { return nil }

// create creates resources and prints each one as a separate JSON object.
func (r *execution) create(op *linkv1.Create) error {
	result, err := r.readManifests(op.GetManifests(), op.GetNamespace(), op.GetLabelSelector())
	if err != nil {
		return err
	}
	manager := cmp.Or(op.GetFieldManager(), "kubectl-create")
	count, record := 0, newRecorder(op.GetChangeCause())
	err = result.Visit(func(info *resource.Info, err error) error {
		if err != nil {
			return err
		}
		if err := util.CreateOrUpdateAnnotation(false, info.Object, scheme.DefaultJSONEncoder()); err != nil {
			return cmdutil.AddSourceToErr("creating", info.Source, err)
		}
		if err := record.Record(info.Object); err != nil {
			return cmdutil.AddSourceToErr("creating", info.Source, err)
		}
		var object runtime.Object
		err = r.writeWithValidation(info, func(fieldValidation string) (err error) {
			object, err = newHelper(info, manager, fieldValidation).Create(info.Namespace, true, info.Object)
			return err
		})
		if err != nil {
			return cmdutil.AddSourceToErr("creating", info.Source, err)
		}
		count++
		r.waitForCRD(object)
		return r.printObject(object)
	})
	if err == nil && count == 0 {
		return errors.New("no objects passed to create")
	}
	return err
}

// replace overwrites existing resources. It fails with NotFound for a missing resource.
func (r *execution) replace(op *linkv1.Replace) error {
	result, err := r.readManifests(op.GetManifests(), op.GetNamespace(), "")
	if err != nil {
		return err
	}
	manager := cmp.Or(op.GetFieldManager(), "kubectl-replace")
	record := newRecorder(op.GetChangeCause())
	return result.Visit(func(info *resource.Info, err error) error {
		if err != nil {
			return err
		}
		if err := util.CreateOrUpdateAnnotation(false, info.Object, scheme.DefaultJSONEncoder()); err != nil {
			return cmdutil.AddSourceToErr("replacing", info.Source, err)
		}
		if err := record.Record(info.Object); err != nil {
			return cmdutil.AddSourceToErr("replacing", info.Source, err)
		}
		var object runtime.Object
		err = r.writeWithValidation(info, func(fieldValidation string) (err error) {
			object, err = r.replaceOne(info, newHelper(info, manager, fieldValidation))
			return err
		})
		if err != nil {
			return cmdutil.AddSourceToErr("replacing", info.Source, err)
		}
		r.waitForCRD(object)
		return r.printObject(object)
	})
}

// replaceOne replaces a resource regardless of concurrent changes, unless the manifest has a resourceVersion.
func (r *execution) replaceOne(info *resource.Info, helper *resource.Helper) (runtime.Object, error) {
	var object runtime.Object
	replace := func() error {
		var err error
		// Pass a copy, because Helper.Replace writes the current resourceVersion into the manifest.
		manifest := info.Object.DeepCopyObject()
		object, err = helper.Replace(info.Namespace, info.Name, true, manifest)
		return err
	}
	if m, err := meta.Accessor(info.Object); err == nil && m.GetResourceVersion() != "" {
		err := replace()
		return object, err
	}
	err := r.retryOnConflict(replace)
	return object, err
}

func newHelper(info *resource.Info, manager, fieldValidation string) *resource.Helper {
	return resource.NewHelper(info.Client, info.Mapping).
		WithFieldManager(manager).
		WithFieldValidation(fieldValidation)
}

// objectsOf returns the current object of each info.
func objectsOf(infos []*resource.Info) []runtime.Object {
	objects := make([]runtime.Object, 0, len(infos))
	for _, info := range infos {
		objects = append(objects, info.Object)
	}
	return objects
}
