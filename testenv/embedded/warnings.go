package embedded

import (
	"fmt"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// warningsOf returns the API server's warnings for the pod spec in o. Only duplicate environment variables are
// detected.
func warningsOf(o object) (warnings []string) {
	spec := field.NewPath("spec")
	for _, path := range []struct {
		at     *field.Path
		fields []string
	}{
		{spec, []string{"Spec"}},
		{spec.Child("template", "spec"), []string{"Spec", "Template", "Spec"}},
		{spec.Child("jobTemplate", "spec", "template", "spec"), []string{"Spec", "JobTemplate", "Spec", "Template",
			"Spec"}},
	} {
		if pod, ok := nestedField(reflect.ValueOf(o).Elem(), path.fields).(corev1.PodSpec); ok {
			warnings = append(warnings, duplicateEnvWarnings(pod.InitContainers, path.at.Child("initContainers"))...)
			warnings = append(warnings, duplicateEnvWarnings(pod.Containers, path.at.Child("containers"))...)
		}
	}
	return warnings
}

// nestedField returns the struct field at the path fields, or nil if it does not exist.
func nestedField(value reflect.Value, fields []string) any {
	for _, name := range fields {
		if value.Kind() != reflect.Struct {
			return nil
		}
		if value = value.FieldByName(name); !value.IsValid() {
			return nil
		}
	}
	return value.Interface()
}

func duplicateEnvWarnings(containers []corev1.Container, path *field.Path) (warnings []string) {
	for i, container := range containers {
		seen := map[string]bool{}
		for j, variable := range container.Env {
			if seen[variable.Name] {
				at := path.Index(i).Child("env").Index(j)
				warnings = append(warnings, fmt.Sprintf(
					"%s: hides previous definition of %q, which may be dropped when using apply", at, variable.Name,
				))
			}
			seen[variable.Name] = true
		}
	}
	return warnings
}
