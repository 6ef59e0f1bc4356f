package diff

import (
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// Clone returns a deep copy of an object.
func Clone(o plan.Object) plan.Object {
	clone, _ := cloneValue(map[string]any(o)).(map[string]any)
	return clone
}

func cloneValue(value any) any {
	switch value := value.(type) {
	case map[string]any:
		clone := maps.Clone(value)
		for name, child := range value {
			clone[name] = cloneValue(child)
		}
		return clone
	case []any:
		clone := slices.Clone(value)
		for i, item := range value {
			clone[i] = cloneValue(item)
		}
		return clone
	}
	return value
}
