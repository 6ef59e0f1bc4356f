package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/proto/cats"
)

// missingSettingError reports that a required setting has no value.
type missingSettingError struct{ path, hint string }

func (e missingSettingError) Error() string {
	return fmt.Sprintf("%s: required setting is missing; %s (or set %s)", e.path, e.hint, findKey(e.path).Environment())
}

// CheckResult is the result of Check.
type CheckResult struct {
	// Problems are the errors that prevent a bridge from starting with the file.
	Problems []error
	// MissingVariables lists the environment variables that a bridge needs in addition to the file. The install
	// manifests set them on the bridge container.
	MissingVariables []string
	// Warnings describe settings that are valid but probably mistakes.
	Warnings []string
	// DisablesDynamicAccounts is the value of accounts.dynamic.disabled.
	DisablesDynamicAccounts bool
}

// Check validates a configuration file outside the bridge container. The container's environment variables are not
// available there, so Check lists unset required settings in MissingVariables instead of Problems.
func Check(file string, lookupEnv func(string) (string, bool)) CheckResult {
	content, err := readConfigFile(file, lookupEnv)
	if err != nil {
		return CheckResult{Problems: []error{err}}
	}
	return CheckContent(file, content, lookupEnv)
}

// CheckContent is like Check, but takes the content of the file.
func CheckContent(file string, content []byte, lookupEnv func(string) (string, bool)) (result CheckResult) {
	_, err := parseWithEnv(file, content, lookupEnv, func(c *Config) []error {
		result.Warnings = c.Doubts()
		result.DisablesDynamicAccounts = c.Accounts.Dynamic.Disabled
		return c.validate()
	})
	joined, ok := err.(interface{ Unwrap() []error }) // parseWithEnv returns the result of errors.Join.
	if !ok {
		return result
	}
	for _, problem := range joined.Unwrap() {
		if unset, isUnset := errors.AsType[missingSettingError](problem); isUnset {
			result.MissingVariables = append(result.MissingVariables, findKey(unset.path).Environment())
		} else {
			result.Problems = append(result.Problems, problem)
		}
	}
	return result
}

// Doubts returns a warning for each kind in cache.policies that looks misspelled. Such kinds are not rejected, because
// the available kinds depend on the cluster. Doubts also warns if the environment overrides health.failAfter.
func (c *Config) Doubts() (warnings []string) {
	if c.FailAfterOverridden {
		warnings = append(warnings, fmt.Sprintf(
			"health.failAfter has no effect, because FAIRLEAD_HEALTH_FAIL_AFTER is set to %s; remove one of them",
			c.Health.FailAfter))
	}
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
			// Skip kinds with an API group, built-in kinds and plurals. Agents accept plurals, as kubectl does.
			if strings.Contains(kind, ".") || strings.HasSuffix(kind, "s") || cats.ParseType(kind).Native() {
				continue
			}
			if suggestion := spelling.ClosestMatch(kind, known, min(len(kind)/2, 3)); suggestion != "" {
				warnings = append(warnings, fmt.Sprintf(
					"cache.policies[%d]: Clouddriver has no kind %q; did you mean %s?", i, kind, suggestion))
			}
		}
	}
	return warnings
}
