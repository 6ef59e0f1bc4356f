package released

import (
	"encoding/json"
	"fmt"
)

// OpenAPI lists each value in an OpenAPI document with its path. It omits descriptions and summaries.
func OpenAPI(content []byte) ([]string, error) {
	var description map[string]any
	if err := json.Unmarshal(content, &description); err != nil {
		return nil, err
	}
	var lines []string
	for _, part := range []string{"paths", "components"} {
		lines = append(lines, flattenValues(part, description[part])...)
	}
	return lines, nil
}

func flattenValues(path string, value any) (lines []string) {
	switch v := value.(type) {
	case map[string]any:
		for name, inner := range v {
			if text, ok := inner.(string); ok && text != "" && (name == "description" || name == "summary") {
				continue
			}
			lines = append(lines, flattenValues(path+" "+name, inner)...)
		}
	case []any:
		for _, inner := range v {
			name := ""
			if object, ok := inner.(map[string]any); ok {
				name = fmt.Sprint(object["name"]) // identify parameters by name, because their order may change
			}
			lines = append(lines, flattenValues(path+" ["+name+"]", inner)...)
		}
	default:
		lines = append(lines, fmt.Sprintf("%s %v", path, v))
	}
	return lines
}
