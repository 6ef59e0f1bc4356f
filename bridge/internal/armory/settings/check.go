// Package settings knows the settings that the Armory Scale Agent's plugin had in Clouddriver's profile (kubesvc.*,
// from its 2.38 on armory.kubesvc.*), and what becomes of each: nothing reads them there any more. Check says so for a
// profile that people have.
package settings

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Fate is what becomes of a setting.
type Status string

// The fates.
const (
	// Moved: there is a key for it in fairlead-bridge.yml.
	Moved Status = "moved"
	// Obsolete: it may stay, and does nothing.
	Obsolete Status = "obsolete"
	// Refused: it asks for something that there is not; a person has to decide.
	Unsupported Status = "refused"
	// Unknown: the Armory Scale Agent has no such setting.
	Unknown Status = "unknown"
)

// Setting is one of a profile, and what becomes of it.
type Setting struct {
	// Path is below kubesvc: "cache.operationWaitMs".
	Path   string
	Line   int
	Status Status
	// Text says where it moved, why it is obsolete, or what to do instead.
	Advice string
}

// Check finds the settings of a profile, in its order. file is for messages. It takes what Profiles takes.
func Check(file string, profile []byte) ([]Setting, error) {
	documents, err := Profiles(file, profile)
	if err != nil {
		return nil, err
	}
	var found []Setting
	remainingNodes := maxNodes
	for _, document := range documents {
		walk(document, "", 0, &remainingNodes, func(path string, line int, value *yaml.Node) {
			lower := strings.ToLower(path)
			for _, root := range []string{"armory.kubesvc.", "kubesvc."} {
				if strings.HasPrefix(lower, root) {
					found = append(found, classify(path[len(root):], line, value))
					return
				}
			}
		})
	}
	return found, nil
}

// Aliases may hold themselves, and multiply: a profile is walked so deep, and so far.
const (
	maxDepth = 20
	maxNodes = 100_000
)

// walk visits the leaves; lists are leaves, and keys may be written with dots.
func walk(n *yaml.Node, path string, depth int, remainingNodes *int, leaf func(path string, line int,
	value *yaml.Node)) {
	if depth > maxDepth {
		return
	}
	keys, _ := yamltree.Keys(n, normalizePath)
	for _, k := range keys {
		if *remainingNodes--; *remainingNodes < 0 {
			return
		}
		full := strings.TrimPrefix(path+"."+k.Name.Value, ".")
		if k.Value.Kind == yaml.MappingNode && len(k.Value.Content) > 0 {
			walk(k.Value, full, depth+1, remainingNodes, leaf)
			continue
		}
		leaf(full, k.Name.Line, k.Value)
	}
}

// judge finds a setting's entry: the longest one that is it, or that it is below of.
func classify(path string, line int, value *yaml.Node) Setting {
	s := Setting{Path: path, Line: line, Status: Unknown, Advice: "not an Armory Scale Agent setting"}
	names := strings.Split(path, ".")
	for n := len(names); n > 0; n-- {
		known, ok := lookup(strings.Join(names[:n], "."))
		if !ok || n < len(names) && !known.includesNested {
			continue
		}
		s.Status, s.Advice = known.status, known.advice
		if s.Status == Unsupported && isDisabledValue(value) {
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

// fold makes spellings equal, as Spring does: cluster-kubernetes, clusterKubernetes.
func normalizePath(path string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(path))
}

func lookup(path string) (knownSetting, bool) {
	for name, e := range knownSettings() {
		if normalizePath(name) == normalizePath(path) {
			return e, true
		}
	}
	return knownSetting{}, false
}

// nearest is the known setting that differs least, if that may be a slip.
func closestSetting(path string) string {
	best, minDistance := "", 4
	for _, name := range slices.Sorted(maps.Keys(knownSettings())) {
		if d := spelling.Distance(normalizePath(name), normalizePath(path)); d < minDistance {
			best, minDistance = name, d
		}
	}
	return best
}
