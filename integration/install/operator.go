package install

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"sigs.k8s.io/yaml"
)

// This file models how the Spinnaker Operator turns Halyard's output into the Deployment in the cluster. The model was
// compared with operator 1.2.5 and 1.3.1.

// operatorPatches is spec.kustomize.SERVICE.deployment of a SpinnakerService.
type operatorPatches struct {
	// Patches are JSON merge patches, which replace lists.
	Patches               []string `json:"patches"`
	PatchesJSON6902       string   `json:"patchesJson6902"`
	PatchesStrategicMerge []string `json:"patchesStrategicMerge"`
}

// apply applies the three kinds of patches in the operator's order.
func (p operatorPatches) apply(deployment []byte) ([]byte, error) {
	var jsonPatches []string
	if p.PatchesJSON6902 != "" {
		jsonPatches = []string{p.PatchesJSON6902}
	}
	for _, kind := range []struct {
		field   string
		patches []string
		apply   func(document, patch []byte) ([]byte, error)
	}{
		{"patches", p.Patches, jsonpatch.MergePatch},
		{"patchesJson6902", jsonPatches, applyJSONPatch},
		{"patchesStrategicMerge", p.PatchesStrategicMerge, applyStrategicMergePatch},
	} {
		for i, text := range kind.patches {
			patch, err := yaml.YAMLToJSONStrict([]byte(text))
			if err == nil {
				deployment, err = kind.apply(deployment, patch)
			}
			if err != nil {
				return nil, fmt.Errorf("%s[%d]: %w", kind.field, i, err)
			}
		}
	}
	return deployment, nil
}

func applyJSONPatch(document, patch []byte) ([]byte, error) {
	operations, err := jsonpatch.DecodePatch(patch)
	if err != nil {
		return nil, err
	}
	return operations.Apply(document)
}

func applyStrategicMergePatch(deployment, patch []byte) ([]byte, error) {
	return strategicpatch.StrategicMergePatch(deployment, patch, &appsv1.Deployment{})
}

// OperatorDeployment returns the Deployment that operator 1.3 makes from Halyard's Deployment and a SpinnakerService.
// The operator silently drops an unknown field in a patch. This function returns an error instead, to catch typos.
func OperatorDeployment(service *unstructured.Unstructured, generated *appsv1.Deployment) (*appsv1.Deployment, error) {
	name := strings.TrimPrefix(generated.Name, "spin-")
	fields, _, err := unstructured.NestedMap(service.Object, "spec", "kustomize", name, "deployment")
	if err != nil {
		return nil, err
	}
	var patches operatorPatches
	if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(fields, &patches, true); err != nil {
		return nil, fmt.Errorf("spec.kustomize.%s.deployment: %w", name, err)
	}
	content, err := json.Marshal(generated)
	if err != nil {
		return nil, err
	}
	if content, err = patches.apply(content); err != nil {
		return nil, fmt.Errorf("spec.kustomize.%s.deployment.%w", name, err)
	}
	d := &appsv1.Deployment{}
	if err := yaml.UnmarshalStrict(content, d); err != nil {
		return nil, fmt.Errorf("spec.kustomize.%s.deployment: %w", name, err)
	}
	if namespace := service.GetNamespace(); namespace != "" {
		d.Namespace = namespace
	}
	const managedBy, manager = "app.kubernetes.io/managed-by", "spinnaker-operator"
	d.Labels[managedBy], d.Spec.Template.Labels[managedBy] = manager, manager
	return d, nil
}

// LegacyOperatorUpdate returns the Deployment that operator 1.2 writes to replace live with desired. The operator's
// types are from Kubernetes 1.14, so it drops the newer fields that the component sets. It updates with a JSON merge
// patch, so a field that desired omits keeps its live value. Operator 1.3 removes such a field.
func LegacyOperatorUpdate(live, desired *appsv1.Deployment) (*appsv1.Deployment, error) {
	desired = desired.DeepCopy()
	pod := &desired.Spec.Template.Spec
	pod.TopologySpreadConstraints = nil
	for _, container := range slices.Concat(pod.InitContainers, pod.Containers) {
		if container.SecurityContext != nil {
			container.SecurityContext.SeccompProfile = nil
		}
	}
	current, err := json.Marshal(live)
	if err != nil {
		return nil, err
	}
	patch, err := json.Marshal(desired)
	if err != nil {
		return nil, err
	}
	merged, err := jsonpatch.MergePatch(current, patch)
	if err != nil {
		return nil, err
	}
	updated := &appsv1.Deployment{}
	return updated, json.Unmarshal(merged, updated)
}
