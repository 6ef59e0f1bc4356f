package cachefields

import (
	"regexp"
	"strings"
)

// stepPattern matches one step of a path. Entry.Paths describes the syntax.
var stepPattern = regexp.MustCompile(`\['[^']+'\]|\[\]|\(\)|\*|\w+`)

// expandAlternatives returns a path for each combination of alternatives.
func expandAlternatives(paths ...string) (expanded []string) {
	for _, path := range paths {
		prefix, rest, found := strings.Cut(path, "{")
		if !found {
			expanded = append(expanded, path)
			continue
		}
		alternatives, suffix, _ := strings.Cut(rest, "}")
		for alternative := range strings.SplitSeq(alternatives, ",") {
			expanded = append(expanded, expandAlternatives(prefix+alternative+suffix)...)
		}
	}
	return expanded
}

// include adds paths to a mask that is being built.
func (m *Mask) include(paths []string) {
	for _, path := range expandAlternatives(paths...) {
		node := m
		for _, step := range stepPattern.FindAllString(path, -1) {
			node = node.addStep(step)
		}
	}
}

// addStep returns the mask that a step leads to, and creates it if necessary.
func (m *Mask) addStep(step string) *Mask {
	m.shape = objectShape
	switch step {
	case "()":
		return m
	case "*":
		m.others = &Mask{shape: stringShape}
		return m.others
	case "[]":
		if m.shape = listShape; m.others == nil {
			m.others = &Mask{}
		}
		return m.others
	}
	name := fieldName(step)
	if m.fields == nil {
		m.fields = map[string]*Mask{}
	}
	if m.fields[name] == nil {
		m.fields[name] = &Mask{}
	}
	if name != step {
		m.fields[name].shape = stringShape
	}
	return m.fields[name]
}

func fieldName(step string) string { return strings.Trim(step, "[']") }

// allExcept returns the mask of an object without the given fields. The paths must consist of names.
func allExcept(paths ...string) *Mask {
	root := &Mask{}
	for _, path := range paths {
		parent, node, name := root, root, ""
		for _, step := range stepPattern.FindAllString(path, -1) {
			parent, node, name = node, node.addStep(step), fieldName(step)
			parent.others = everything
		}
		parent.fields[name] = nil
	}
	return root
}
