package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/proto/cats"
)

// unsetError says that a key which every bridge needs has no value.
type missingSettingError struct{ path, fix string }

func (e missingSettingError) Error() string {
	return fmt.Sprintf("%s: required setting is missing; %s (or set %s)", e.path, e.fix, findKey(e.path).Environment())
}

// Verdict is what Check finds in a file.
type CheckResult struct {
	// Problems keep a bridge from starting with it.
	Problems []error
	// Unset are the variables that a bridge needs beside it. Installs set them in the bridge's container.
	MissingVariables []string
	// Doubts are settings that a bridge takes, and that are probably not what was meant.
	Warnings []string
}

// Check looks at a file where no bridge runs, and so without the variables of a bridge's container.
func Check(file string, lookupEnv func(string) (string, bool)) (result CheckResult) {
	content, err := readConfigFile(file, lookupEnv)
	if err != nil {
		return CheckResult{Problems: []error{err}}
	}
	_, err = parse(file, content, lookupEnv, func(c *Config) []error {
		result.Warnings = c.Doubts()
		return slices.DeleteFunc(c.validate(), func(problem error) bool {
			unset, ok := errors.AsType[missingSettingError](problem)
			if ok {
				result.MissingVariables = append(result.MissingVariables, findKey(unset.path).Environment())
			}
			return ok
		})
	})
	if joined, ok := err.(interface{ Unwrap() []error }); ok { // parse joins them
		result.Problems = joined.Unwrap()
	}
	return result
}

// Doubts names kinds of cache.policies that look like misspelt ones. They are not refused, because only a cluster knows
// which kinds it has.
func (c *Config) Doubts() (warnings []string) {
	var known []string
	for _, t := range cats.NativeTypes() {
		known = append(known, string(t))
	}
	for i, p := range c.Cache.Policies {
		kinds := slices.Concat(p.Kinds, p.OmitKinds)
		for _, limited := range p.CachingPolicies {
			kinds = append(kinds, limited.KubernetesKind)
		}
		for _, kind := range kinds {
			// Agents take plurals, as kubectl does.
			if strings.Contains(kind, ".") || strings.HasSuffix(kind, "s") || cats.ParseType(kind).Native() {
				continue
			}
			if suggestion := spelling.Nearest(kind, known, min(len(kind)/2, 3)); suggestion != "" {
				warnings = append(warnings, fmt.Sprintf(
					"cache.policies[%d]: Clouddriver has no kind %q; did you mean %s?", i, kind, suggestion))
			}
		}
	}
	return warnings
}
