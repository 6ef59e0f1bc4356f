// Package podfields explains mistakes in the pod fields that users write for the bridge and for agents.
package podfields

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"
)

// ExplainType rewrites a JSON type error in terms of YAML. It returns any other error unchanged.
func ExplainType(err error) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	want := "an integer"
	switch wrong.Type.Kind() {
	case reflect.String:
		want = `a string (quote values such as "true" and "1")`
	case reflect.Bool:
		want = "true or false"
	case reflect.Slice:
		want = "a list"
	case reflect.Map, reflect.Struct:
		want = "a map"
	}
	return fmt.Errorf("%s: got %s, expected %s", wrong.Field, wrong.Value, want)
}

// ValidateQuantity validates an entry of a container's resources. section is "requests" or "limits".
func ValidateQuantity(section, name, value string) error {
	if !slices.Contains([]string{"cpu", "memory", "ephemeral-storage"}, name) && !strings.Contains(name, "/") {
		return fmt.Errorf("resources.%s: unknown resource %q; use cpu, memory or ephemeral-storage", section, name)
	}
	quantity, err := resource.ParseQuantity(value)
	// Kubernetes accepts a memory size of 512m, which is half a byte. It also writes 1.1Gi with that suffix.
	isMillibytes := name != "cpu" && strings.HasSuffix(value, "m") && quantity.Value() < 1<<20
	if err != nil || quantity.Sign() < 0 || isMillibytes {
		return fmt.Errorf("resources.%s.%s: invalid quantity %q; use a value such as 500m for CPU or 512Mi for memory",
			section, name, value)
	}
	return nil
}
