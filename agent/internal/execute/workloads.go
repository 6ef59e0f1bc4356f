package execute

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/cli-runtime/pkg/resource"
	"k8s.io/kubectl/pkg/cmd/scale"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/internal/safeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// scale runs kubectl's scale, which works for any kind with a scale subresource.
func (r *execution) scale(op *linkv1.Scale) error {
	// Resolve the kind first, because that refreshes the discovery in which kubectl looks for the scale subresource.
	// kubectl reports an unknown kind itself.
	if _, err := r.ResolveKind(op.GetKind()); err != nil && !errors.As(err, new(*cluster.UnknownKindError)) {
		return err
	}
	c := r.newCommand("scale", op.GetNamespace())
	flags := scale.NewScaleFlags(c.streams)
	c.addFlags(flags.PrintFlags)
	o, err := flags.ToOptions(c.factory, c.cobraCmd, []string{op.GetKind() + "/" + op.GetName()})
	if err != nil {
		return err
	}
	o.Replicas = int(op.GetReplicas())
	if op.CurrentReplicas != nil {
		o.CurrentReplicas = int(op.GetCurrentReplicas())
	}
	o.Recorder = newRecorder(op.GetChangeCause())
	if err := o.Validate(); err != nil {
		return err
	}
	return c.collectStderr(o.RunScale())
}

var patchTypes = map[string]types.PatchType{
	"": types.StrategicMergePatchType, "strategic": types.StrategicMergePatchType, "merge": types.MergePatchType,
	"json": types.JSONPatchType,
}

// patch patches a resource and prints whether the resource changed.
func (r *execution) patch(op *linkv1.Patch) error {
	patchType, ok := patchTypes[op.GetType()]
	if !ok {
		return fmt.Errorf("--type must be one of [json merge strategic], not %q", op.GetType())
	}
	body, err := safeyaml.PatchToJSON(op.GetPatch())
	if safeyaml.IsRejection(err) {
		return fmt.Errorf("cannot read the patch: %w", err)
	}
	if err != nil {
		return fmt.Errorf("unable to parse %q: %w", op.GetPatch(), err)
	}
	manager := cmp.Or(op.GetFieldManager(), "kubectl-patch")
	c, record := r.newCommand("patch", op.GetNamespace()), newRecorder(op.GetChangeCause())
	result := c.factory.NewBuilder().
		Unstructured().
		ContinueOnError().
		NamespaceParam(r.namespaceOrDefault(op.GetNamespace())).DefaultNamespace().
		ResourceTypeOrNameArgs(false, op.GetKind()+"/"+op.GetName()).
		Flatten().
		Do()
	if err := result.Err(); err != nil {
		return err
	}
	count := 0
	err = result.Visit(func(info *resource.Info, err error) error {
		if err != nil {
			return err
		}
		count++
		helper := resource.NewHelper(info.Client, info.Mapping).WithFieldManager(manager)
		patched, err := helper.Patch(info.Namespace, info.Name, patchType, body, nil)
		if apierrors.IsUnsupportedMediaType(err) {
			return fmt.Errorf("%s is not supported by %s: %w", patchType, info.Mapping.GroupVersionKind, err)
		}
		if err != nil {
			return err
		}
		action := "patched"
		if reflect.DeepEqual(info.Object, patched) {
			action = "patched (no change)"
		}
		// Like kubectl, ignore a failure to record the change cause.
		if cause, err := record.MakeRecordMergePatch(patched); err == nil && len(cause) > 0 {
			if recorded, err := helper.Patch(info.Namespace, info.Name, types.MergePatchType, cause, nil); err == nil {
				patched = recorded
			}
		}
		return c.printResult(patched, action)
	})
	if err == nil && count == 0 {
		err = errors.New("no objects passed to patch")
	}
	return c.collectStderr(err)
}
