package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/spelling"
)

// maxVariableEdits is how much a misspelled variable can differ from a known one. It is small, because Kubernetes, the
// CLI and the agent have variables with the same prefix.
const maxVariableEdits = 2

// foreignVariablePattern matches the variables that Kubernetes sets for a Service, and the directories of programs.
var foreignVariablePattern = regexp.MustCompile(`_(SERVICE_HOST|PORT|HOME)(_|$)`)

// ExplainIgnoredVariable returns a warning if name looks like a setting, but the bridge does not read it. Otherwise, it
// returns "".
func ExplainIgnoredVariable(name string) string {
	known := []string{FileVariable}
	for _, k := range keys {
		known = append(known, k.Environment())
	}
	if slices.Contains(known, name) {
		return ""
	}

	warning := "the bridge ignores the environment variable " + name
	if match := suggestVariable(name, known); match != "" {
		return warning + "; did you mean " + match + "?"
	}
	if isInSection(name) && !foreignVariablePattern.MatchString(name) {
		return warning + `; run "fairlead-bridge config keys" to list all settings`
	}
	return ""
}

// isInSection reports whether a variable starts with the name of a section, such as FAIRLEAD_ACCOUNTS_.
func isInSection(variable string) bool {
	return slices.ContainsFunc(keys, func(k Key) bool {
		section, _, hasSection := strings.Cut(k.Path, ".")
		return hasSection && strings.HasPrefix(variable, Key{Path: section}.Environment()+"_")
	})
}

// suggestVariable returns the known variable that name probably misspells, or "".
func suggestVariable(name string, known []string) string {
	if match := spelling.ClosestMatch(name, known, maxVariableEdits+1); match != "" {
		return match
	}
	return findWithOneMoreWord(name, known)
}

// findWithOneMoreWord returns the known variable that consists of name and a last word, such as _FILE, or "". It
// ignores a name that is only a section, such as FAIRLEAD_CACHE, because other programs use those.
func findWithOneMoreWord(name string, known []string) string {
	if strings.Count(name, "_") < 2 {
		return ""
	}
	for _, variable := range known {
		lastWord, hasPrefix := strings.CutPrefix(variable, name+"_")
		if hasPrefix && !strings.Contains(lastWord, "_") {
			return variable
		}
	}
	return ""
}

// VariableWarnings returns a warning for each ignored variable in environ, which has the format of os.Environ. The
// warnings omit the values, which can be secrets.
func VariableWarnings(environ []string) (warnings []string) {
	for _, variable := range environ {
		name, _, _ := strings.Cut(variable, "=")
		if warning := ExplainIgnoredVariable(name); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	slices.Sort(warnings)
	return warnings
}

// setFromVariable sets the key to the value of an environment variable. Errors start with the variable's name.
func (k Key) setFromVariable(c *Config, variable, value string) error {
	r := &decoder{cfg: c, file: variable}
	var decode func(*yaml.Node)
	switch field := k.field(c).(type) {
	case *[]CachePolicy:
		decode = func(n *yaml.Node) { *field = r.decodeCachePolicies(n) }
	case listSetting:
		decode = func(n *yaml.Node) { field.decode(r, n, k.Path) }
	default:
		if err := setFromString(field, value); err != nil {
			return fmt.Errorf("%s: %w", variable, err)
		}
		return nil
	}

	var document yaml.Node
	err := safeyaml.Unmarshal([]byte(strings.TrimSpace(value)), &document)
	if safeyaml.IsRejection(err) {
		return fmt.Errorf("%s: %w", variable, err)
	}
	if err != nil || len(document.Content) == 0 {
		return fmt.Errorf("%s: expected %s in YAML or JSON", variable, k.Kind())
	}
	decode(document.Content[0])
	return errors.Join(r.problems...)
}
