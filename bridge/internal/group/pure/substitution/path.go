package substitution

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
)

// maxPathLength limits the length of a path in a message.
const maxPathLength = 200

var plainKeyPattern = regexp.MustCompile(`^[A-Za-z_$][\w-]*$`)

// path locates an element of a decoded document by keys and decimal list indexes.
type path []string

// String returns the path for use in a message, such as `spec.rules[0].host` or `data["app.yaml"]`.
func (p path) String() string {
	var text strings.Builder
	for _, key := range p {
		switch _, err := strconv.Atoi(key); {
		case err == nil:
			text.WriteString("[" + key + "]")
		case plainKeyPattern.MatchString(key):
			text.WriteString("." + key)
		default:
			text.WriteString("[" + strconv.Quote(key) + "]")
		}
	}
	return truncate.Text(strings.TrimPrefix(text.String(), "."), maxPathLength)
}

// hasPrefix reports whether the path starts with the given keys.
func (p path) hasPrefix(keys ...string) bool {
	return len(p) >= len(keys) && slices.Equal(p[:len(keys)], keys)
}

// get returns the element at the path, or nil if there is none.
func (p path) get(node any) any {
	for _, key := range p {
		switch parent := node.(type) {
		case map[string]any:
			node = parent[key]
		case []any:
			i, err := strconv.Atoi(key)
			if err != nil || i < 0 || i >= len(parent) {
				return nil
			}
			node = parent[i]
		default:
			return nil
		}
	}
	return node
}

// with returns a copy of node that has value at the path. The parent of that element must exist. The copy shares all
// elements that are not on the path, and node does not change.
func (p path) with(node, value any) any {
	if len(p) == 0 {
		return value
	}
	switch parent := node.(type) {
	case map[string]any:
		parent = maps.Clone(parent)
		parent[p[0]] = p[1:].with(parent[p[0]], value)
		return parent
	case []any:
		i, _ := strconv.Atoi(p[0]) // The key of an existing list element is a number.
		parent = slices.Clone(parent)
		parent[i] = p[1:].with(parent[i], value)
		return parent
	}
	return node
}
