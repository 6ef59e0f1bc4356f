package substitution

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/spelling"
)

// labelTextPattern matches a Kubernetes label value that is not empty. Such text has no spaces, quotes or separators,
// so it cannot add anything to a command line, a URL or a configuration file inside a manifest.
var labelTextPattern = regexp.MustCompile(`^[A-Za-z0-9]([\w.-]{0,61}[A-Za-z0-9])?$`)

// Value is what replaces a placeholder in one member. Its JSON is stored in the journal.
type Value struct {
	Text string              `json:"text"`
	Type groupspec.ValueType `json:"type"`
	// SelectedByLabels has the same meaning as in groupspec.MemberValue.
	SelectedByLabels bool `json:"selectedByLabels,omitempty"`
}

// typed returns the value as an element of a decoded manifest.
func (v Value) typed() any {
	switch v.Type {
	case groupspec.IntegerType:
		return json.Number(v.Text)
	case groupspec.BooleanType:
		return v.Text == "true"
	}
	return v.Text
}

// Lookup returns one member's value for a reference, such as "values.replicas". An error completes a sentence that
// begins with the placeholder. It does not name the member, so that equal errors can be folded.
type Lookup func(reference string) (Value, error)

// ForMember returns the Lookup for a member of a group.
func ForMember(spec *groupspec.Spec, account string, labels map[string]string) Lookup {
	values := sync.OnceValue(func() map[string]groupspec.MemberValue { return spec.ValuesFor(account, labels) })
	return func(reference string) (Value, error) {
		if reference == accountReference {
			return Value{Text: account, Type: groupspec.StringType}, nil
		}
		if key, isLabel := strings.CutPrefix(reference, labelPrefix); isLabel {
			return lookUpLabel(labels, key)
		}
		name := strings.TrimPrefix(reference, valuePrefix)
		if v, found := values()[name]; found {
			return Value{Text: v.Text, Type: v.Type, SelectedByLabels: v.SelectedByLabels}, nil
		}
		switch closest := spelling.ClosestMatch(name, spec.ValueNames(), maxTypoDistance); closest {
		case name:
			return Value{}, errors.New("has no default and no matching override")
		case "":
			return Value{}, errors.New(`is not defined (add it to the group's "values")`)
		default:
			return Value{}, fmt.Errorf("is not defined (did you mean %q?)", closest)
		}
	}
}

func lookUpLabel(labels map[string]string, key string) (Value, error) {
	switch text, found := labels[key]; {
	case !found:
		return Value{}, errors.New("needs an account label that is not set")
	case !labelTextPattern.MatchString(text):
		return Value{}, errors.New("needs a label of 1 to 63 letters, digits, '-', '_' and '.' " +
			"that starts and ends with a letter or digit, but the label is invalid")
	default:
		return Value{Text: text, Type: groupspec.StringType}, nil
	}
}
