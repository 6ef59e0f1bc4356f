// Package settings checks a Clouddriver profile for settings of the Armory Scale Agent plugin (kubesvc.*, and
// armory.kubesvc.* since its version 2.38). Fairlead reads none of them, so Check reports what replaces each one. It
// does the same for Armory's Kubernetes Custom Resource Status plugin, whose settings HealthRules converts.
package settings

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Status describes how Fairlead handles an Armory setting.
type Status string

// These are the possible statuses.
const (
	// Moved means that fairlead-bridge.yml has an equivalent setting.
	Moved Status = "moved"
	// Obsolete means that the setting has no effect and can stay.
	Obsolete Status = "obsolete"
	// Unsupported means that the setting requires a feature or limit that Fairlead lacks, so the user must decide.
	Unsupported Status = "refused"
	// Unknown means that the Armory Scale Agent has no such setting.
	Unknown Status = "unknown"
)

// Setting is an Armory setting that was found in a profile.
type Setting struct {
	// Path is relative to kubesvc, such as "cache.operationWaitMs". The path of a custom resource status setting starts
	// with "K8sCustomResourceStatus".
	Path   string
	Line   int
	Status Status
	// Advice names the replacement, or explains why the setting is obsolete or what to do instead.
	Advice string

	disablesDynamicAccounts bool
}

// RequireEquivalent makes a setting Unsupported if it disables dynamic accounts and the bridge configuration does not.
// The bridges would otherwise send kubeconfigs to agents, which the Armory plugin was forbidden to do.
func (s Setting) RequireEquivalent(bridgeDisablesDynamicAccounts bool) Setting {
	if s.disablesDynamicAccounts && !bridgeDisablesDynamicAccounts {
		s.Status = Unsupported
		s.Advice = "has no effect, so dynamic accounts are enabled; " +
			"set accounts.dynamic.disabled: true in the bridge configuration, and pass that file with --bridge-config"
	}
	return s
}

// Check returns the Armory settings in a profile: first those of the Scale Agent and then those for custom resource
// status, each in document order. It accepts any input of package profile. file is used only in errors.
func Check(file string, content []byte) ([]Setting, error) {
	documents, err := profile.Documents(file, content)
	if err != nil {
		return nil, err
	}
	var found []Setting
	remainingNodes := maxNodes
	for _, document := range documents {
		walkLeaves(document, "", 0, &remainingNodes, func(path string, line int, value *yaml.Node) {
			lower := strings.ToLower(path)
			for _, root := range []string{"armory.kubesvc.", "kubesvc."} {
				if strings.HasPrefix(lower, root) {
					found = append(found, classifySetting(path[len(root):], line, value))
					return
				}
			}
		})
	}
	return append(found, convertStatusSettings(documents).settings...), nil
}

// YAML aliases can be recursive or expand exponentially, so the depth and the number of visited nodes are limited.
const (
	maxDepth = 20
	maxNodes = 100_000
)

// walkLeaves calls leaf for each leaf value. Lists count as leaves, and keys may contain dots.
func walkLeaves(n *yaml.Node, path string, depth int, remainingNodes *int, leaf func(path string, line int,
	value *yaml.Node)) {
	if depth > maxDepth {
		return
	}
	keys, _ := yamltree.MappingEntries(n, normalizePath)
	for _, k := range keys {
		if *remainingNodes--; *remainingNodes < 0 {
			return
		}
		full := strings.TrimPrefix(path+"."+k.Key.Value, ".")
		if k.Value.Kind == yaml.MappingNode && len(k.Value.Content) > 0 {
			walkLeaves(k.Value, full, depth+1, remainingNodes, leaf)
			continue
		}
		leaf(full, k.Key.Line, k.Value)
	}
}

// classifySetting returns the status and advice for the setting at path. An unlisted setting inherits both from its
// closest parent section that has includesNested set.
func classifySetting(path string, line int, value *yaml.Node) Setting {
	s := Setting{Path: path, Line: line, Status: Unknown, Advice: "not an Armory Scale Agent setting"}
	names := strings.Split(path, ".")
	for n := len(names); n > 0; n-- {
		known, ok := lookupSetting(strings.Join(names[:n], "."))
		if !ok || n < len(names) && !known.includesNested {
			continue
		}
		s.Status, s.Advice = known.status, known.advice
		s.disablesDynamicAccounts = normalizePath(path) == normalizePath(dynamicAccountsPath) && !isNotFalse(value)
		if s.Status == Unsupported && known.isSatisfied(value) {
			s.Status, s.Advice = Obsolete, "has no effect with this value"
		}
		return s
	}
	if suggestion := closestSetting(path); suggestion != "" {
		s.Advice += "; did you mean " + suggestion + "?"
	}
	return s
}

func isDisabledValue(value *yaml.Node) bool {
	return value.Kind == yaml.ScalarNode && (value.Value == "" || value.Value == "false" || value.Value == "NONE" ||
		value.Value == "null") ||
		value.Kind != yaml.ScalarNode && len(value.Content) == 0
}

// normalizePath applies Spring's relaxed binding, so that cluster-kubernetes equals clusterKubernetes.
func normalizePath(path string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(path))
}

func lookupSetting(path string) (knownSetting, bool) {
	for name, e := range knownSettings() {
		if normalizePath(name) == normalizePath(path) {
			return e, true
		}
	}
	return knownSetting{}, false
}

// closestSetting returns the known setting that path is most likely a typo of, or "" if none is close.
func closestSetting(path string) string {
	best, minDistance := "", 4
	for _, name := range slices.Sorted(maps.Keys(knownSettings())) {
		if d := spelling.EditDistance(normalizePath(name), normalizePath(path)); d < minDistance {
			best, minDistance = name, d
		}
	}
	return best
}
