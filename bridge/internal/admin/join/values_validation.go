package join

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/fairlead/fairlead/bridge/internal/base/podfields"
)

// reservedPodKeys are the labels and annotations that the manifests or the chart set on the pod.
var reservedPodKeys = []string{"app.kubernetes.io/name", "app.kubernetes.io/instance", tokenIDAnnotation,
	"checksum/config"}

// validate finds the common mistakes before a token exists. The API server would reject them only after "kubectl apply"
// has created the other resources.
func (v *Values) validate() error {
	problems := slices.Concat(
		metavalidation.ValidateLabels(v.NodeSelector, field.NewPath("nodeSelector")),
		metavalidation.ValidateLabels(v.PodLabels, field.NewPath("podLabels")),
		apivalidation.ValidateAnnotations(v.PodAnnotations, field.NewPath("podAnnotations")),
		checkText(field.NewPath("priorityClassName"), v.PriorityClassName, validation.IsDNS1123Subdomain),
		v.RBAC.validate(field.NewPath("rbac")))
	for name, keys := range map[string]map[string]string{"podLabels": v.PodLabels, "podAnnotations": v.PodAnnotations} {
		for _, key := range reservedPodKeys {
			if _, isSet := keys[key]; isSet {
				problems = append(problems, field.Invalid(field.NewPath(name), key, "the key is reserved; remove it"))
			}
		}
	}
	for i, toleration := range v.Tolerations {
		problems = append(problems, validateToleration(field.NewPath("tolerations").Index(i), toleration)...)
	}
	return errors.Join(problems.ToAggregate(), v.validateResources())
}

// checkText validates an optional string.
func checkText(path *field.Path, value string, check func(string) []string) field.ErrorList {
	if messages := check(value); value != "" && len(messages) > 0 {
		return field.ErrorList{field.Invalid(path, value, messages[0])}
	}
	return nil
}

// checkChoice validates an optional enumeration.
func checkChoice[T ~string](path *field.Path, value T, choices ...T) field.ErrorList {
	if value != "" && !slices.Contains(choices, value) {
		return field.ErrorList{field.NotSupported(path, string(value), choices)}
	}
	return nil
}

func validateToleration(path *field.Path, t corev1.Toleration) field.ErrorList {
	problems := slices.Concat(
		checkText(path.Child("key"), t.Key, content.IsLabelKey),
		checkText(path.Child("value"), t.Value, content.IsLabelValue),
		checkChoice(path.Child("operator"), t.Operator, "Equal", "Exists", "Lt", "Gt"),
		checkChoice(path.Child("effect"), t.Effect, "NoSchedule", "PreferNoSchedule", "NoExecute"))
	switch exists := t.Operator == corev1.TolerationOpExists; {
	case exists && t.Value != "":
		return append(problems, field.Invalid(path.Child("value"), t.Value, "must be omitted with operator Exists"))
	case !exists && t.Key == "":
		return append(problems, field.Required(path.Child("key"), "to tolerate every taint, use operator Exists"))
	}
	return problems
}

func (v *Values) validateResources() error {
	if v.Resources == nil {
		return nil
	}
	// Quantities are parsed separately, because their errors name neither the field nor the value.
	var file struct {
		Resources struct {
			Requests map[string]json.RawMessage `json:"requests"`
			Limits   map[string]json.RawMessage `json:"limits"`
		} `json:"resources"`
	}
	if err := decodeStrict(fmt.Appendf(nil, `{"resources": %s}`, v.Resources), &file); err != nil {
		return err
	}
	if err := errors.Join(validateQuantities("requests", file.Resources.Requests),
		validateQuantities("limits", file.Resources.Limits)); err != nil {
		return err
	}
	text, _, err := v.mergeResources()
	if err != nil {
		return err
	}
	var merged corev1.ResourceRequirements
	if err := json.Unmarshal(text, &merged); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(merged.Limits)) {
		if request, limit := merged.Requests[name], merged.Limits[name]; request.Cmp(limit) > 0 {
			return fmt.Errorf("resources.requests.%s (%s) exceeds resources.limits.%[1]s (%[3]s); set both, "+
				"because an omitted value keeps its default", name, &request, &limit)
		}
	}
	return nil
}

func validateQuantities(section string, quantities map[string]json.RawMessage) error {
	for _, name := range slices.Sorted(maps.Keys(quantities)) {
		value := strings.Trim(string(quantities[name]), `"`)
		if string(quantities[name]) == "null" { // This removes a default.
			value = "0"
		}
		if err := podfields.ValidateQuantity(section, name, value); err != nil {
			return err
		}
	}
	return nil
}
