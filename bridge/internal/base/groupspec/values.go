package groupspec

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/labels"
	"github.com/fairlead/fairlead/internal/spelling"
)

const (
	maxValueNames = 100
	maxValueBytes = 4096
	maxOverrides  = 1000
	// defaultSource is the MemberValue.Source of a value that no override sets.
	defaultSource = "values"
)

var valueNamePattern = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]{0,62}$`)

// Values maps the name of each value to a string, an int64 or a bool. Other types are not allowed, so that a value
// cannot change the structure of a manifest.
type Values map[string]any

// Override sets values for the members that match both its account patterns and its label patterns. An empty list of
// either matches every member, but an override must have at least one pattern.
type Override struct {
	Accounts []string          `json:"accounts,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
	Values   Values            `json:"values"`
}

// ValueType is the type of a value, as messages name it.
type ValueType string

// The types that a value can have.
const (
	StringType  ValueType = "string"
	IntegerType ValueType = "integer"
	BooleanType ValueType = "boolean"
)

// typeOf returns the type of a value, or "" if the type is not allowed.
func typeOf(value any) ValueType {
	switch value.(type) {
	case string:
		return StringType
	case int64:
		return IntegerType
	case bool:
		return BooleanType
	}
	return ""
}

// MemberValue is the value that one member gets for a name.
type MemberValue struct {
	Text string
	Type ValueType
	// Source is the setting that provides the value: "values" or an override, such as "overrides[2]".
	Source string
	// SelectedByLabels is true if the value comes from an override that does not assign it by name. Other members can
	// obtain such a value, because agents declare their own labels.
	SelectedByLabels bool
}

// IsOverride reports whether the value comes from an override.
func (v MemberValue) IsOverride() bool { return v.Source != "" && v.Source != defaultSource }

// ValuesFor returns the values of a member, by name. Overrides that assign values by name take precedence over the
// other overrides, so that a label never displaces a value that is assigned by name. Among overrides of the same sort,
// the last one takes precedence.
func (s *Spec) ValuesFor(account string, accountLabels map[string]string) map[string]MemberValue {
	resolved := map[string]MemberValue{}
	set := func(values Values, source string, byLabels bool) {
		for name, value := range values {
			resolved[name] = MemberValue{
				Text: fmt.Sprint(value), Type: typeOf(value), Source: source, SelectedByLabels: byLabels,
			}
		}
	}
	set(s.Values, defaultSource, false)
	for _, byLabels := range []bool{true, false} {
		for i, o := range s.Overrides {
			if o.assignsByName() != byLabels && o.Matches(account, accountLabels) {
				set(o.Values, overrideKey(i), byLabels)
			}
		}
	}
	return resolved
}

// ValueNames returns the sorted names of all values that have a default or an override.
func (s *Spec) ValueNames() []string {
	all := Values{}
	maps.Copy(all, s.Values)
	for _, o := range s.Overrides {
		maps.Copy(all, o.Values)
	}
	return slices.Sorted(maps.Keys(all))
}

// UnmatchedOverrides returns a message for each override that matches no member. labelsByMember has the labels of every
// member.
func (s *Spec) UnmatchedOverrides(labelsByMember map[string]map[string]string) (messages []string) {
	for i, o := range s.Overrides {
		if !o.matchesAny(labelsByMember) {
			messages = append(messages, fmt.Sprintf("%s (%s) matches no member; correct its selector or remove it",
				overrideKey(i), o.describeSelector()))
		}
	}
	return messages
}

// ValuesWithoutDefault returns a message for each name that only overrides set, if the name resembles a name with a
// default or if some members have no value for it. labelsByMember has the labels of every member.
func (s *Spec) ValuesWithoutDefault(labelsByMember map[string]map[string]string) (messages []string) {
	const maxTypoDistance = 2 // This is the distance from which a name is no longer suggested.
	memberCounts := map[string]int{}
	for member, labels := range labelsByMember {
		for name := range s.ValuesFor(member, labels) {
			memberCounts[name]++
		}
	}
	defaults := slices.Sorted(maps.Keys(s.Values))
	for _, name := range s.ValueNames() {
		if _, hasDefault := s.Values[name]; hasDefault {
			continue
		}
		prefix := fmt.Sprintf("overrides: value %q has no default", name)
		if similar := spelling.ClosestMatch(name, defaults, maxTypoDistance); similar != "" {
			messages = append(messages, fmt.Sprintf("%s; did you mean %q?", prefix, similar))
		} else if missing := len(labelsByMember) - memberCounts[name]; missing > 0 {
			messages = append(messages, fmt.Sprintf(
				"%s, so %d of %d members would reject a manifest that uses it; correct the name or add a default",
				prefix, missing, len(labelsByMember)))
		}
	}
	return messages
}

// Matches reports whether the override applies to a member.
func (o *Override) Matches(account string, accountLabels map[string]string) bool {
	return (len(o.Accounts) == 0 || glob.MatchAny(o.Accounts, account)) && matchLabels(o.Labels, accountLabels)
}

func (o *Override) matchesAny(labelsByMember map[string]map[string]string) bool {
	for member, memberLabels := range labelsByMember {
		if o.Matches(member, memberLabels) {
			return true
		}
	}
	return false
}

// assignsByName reports whether the override applies only to certain account names.
func (o *Override) assignsByName() bool {
	return len(o.Accounts) > 0 && !slices.ContainsFunc(o.Accounts, func(pattern string) bool {
		return !restrictsNames(pattern, len(o.Labels) > 0)
	})
}

// SelectsByName reports whether a member belongs to the group because of its name, and not because of labels or a zone.
func (s *Spec) SelectsByName(member string) bool {
	return slices.ContainsFunc(s.Accounts, func(pattern string) bool {
		return restrictsNames(pattern, s.HasSelfDeclaredSelector()) && glob.MatchAny([]string{pattern}, member)
	})
}

// restrictsNames reports whether an account pattern determines what a selector matches. The pattern "*" is no
// restriction. Together with labels, no pattern with a wildcard is one, because the owner of every account that it
// matches can set the labels.
func restrictsNames(pattern string, hasLabels bool) bool {
	return strings.Trim(pattern, "*") != "" && !(hasLabels && strings.Contains(pattern, "*"))
}

func (o *Override) describeSelector() string {
	selector := Spec{Accounts: o.Accounts, Labels: o.Labels}
	return strings.TrimPrefix(selector.DescribeSelector(), " with ")
}

func overrideKey(i int) string { return fmt.Sprintf("overrides[%d]", i) }

// validateValues returns the problems of Values and Overrides.
func (s *Spec) validateValues() (problems []*FieldError) {
	add := func(key, format string, args ...any) {
		problems = append(problems, newFieldError(key, format, args...))
	}
	if n := len(s.Overrides); n > maxOverrides {
		add("overrides", "the group has %d overrides, and the limit is %d; use patterns or labels", n, maxOverrides)
		return problems
	}
	if n := len(s.ValueNames()); n > maxValueNames {
		add("values", "the group has %d value names, and the limit is %d", n, maxValueNames)
		return problems
	}
	type firstUse struct {
		key       string
		valueType ValueType
	}
	firstUses := map[string]firstUse{}
	validate := func(parent string, values Values) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			key, valueType := parent+"."+name, typeOf(values[name])
			text, _ := values[name].(string)
			switch first, used := firstUses[name]; {
			case !valueNamePattern.MatchString(name):
				add(parent, "invalid name %.70q; start with a letter, and use at most 63 letters, digits, '-' and '_'", name)
			case valueType == "":
				add(key, "a value must be a string, an integer or a boolean; put quotes around it to make it a string")
			case len(text) > maxValueBytes:
				add(key, "the value has %d bytes, and the limit is %d", len(text), maxValueBytes)
			case !utf8.ValidString(text):
				add(key, "the value is not valid UTF-8; encode it as base64")
			case !used:
				firstUses[name] = firstUse{key, valueType}
			case first.valueType != valueType:
				add(key, "%.40q has type %s, but %s has type %s; use one type for each name",
					fmt.Sprint(values[name]), valueType, first.key, first.valueType)
			}
		}
	}
	validate("values", s.Values)
	for i, o := range s.Overrides {
		key := overrideKey(i)
		if len(o.Accounts) == 0 && len(o.Labels) == 0 {
			add(key, `an override needs "accounts" or "labels"; put the values for all members in the group's "values"`)
		}
		if err := labels.Validate(o.Labels); err != nil {
			add(key, "%v", err)
		}
		if len(o.Values) == 0 {
			add(key+".values", "an override needs at least one value; add a value or remove the override")
		}
		validate(key+".values", o.Values)
	}
	return problems
}
