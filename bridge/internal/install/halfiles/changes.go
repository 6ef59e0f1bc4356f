// Package halfiles records and reverts the changes that "fairlead install" makes to Halyard's files. It does no I/O.
//
// Whatever has Fairlead's name is removed by that name. A setting that the user could also have made, such as
// kubernetes.enabled, is reverted only if the record lists it and it still has the recorded value.
package halfiles

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Change is a setting that an install added or replaced.
type Change struct {
	// File is relative to the directory of the Halyard deployment.
	File    string `yaml:"file"`
	Setting string `yaml:"setting"`
	Value   string `yaml:"value"`
	// Previous is nil if the install added the setting or list item.
	Previous *string `yaml:"previous,omitempty"`
}

// Record is the content of spinnaker.HalyardRecordFile.
type Record struct {
	Changes []Change `yaml:"changes"`
}

// Load returns the record of a Halyard directory. It is empty if the directory has none.
func Load(hal *spinnaker.HalyardConfig) (r Record, err error) {
	content, found := hal.Files[spinnaker.HalyardRecordFile]
	if !found {
		return r, nil
	}
	documents, err := yamledit.ParseUserFile(spinnaker.HalyardRecordFile, content)
	if err != nil {
		return r, err
	}
	if len(documents) != 1 || documents[0].Decode(&r) != nil || r.Changes == nil ||
		slices.ContainsFunc(r.Changes, func(c Change) bool {
			return c.Setting == "" || c.Value == "" || !slices.Contains(spinnaker.EditedHalyardFiles(), c.File)
		}) {
		return r, report.InvalidOptionf("%s/%s in Halyard's directory is invalid; restore it from a backup, or delete it",
			hal.DeploymentName, spinnaker.HalyardRecordFile)
	}
	return r, nil
}

// Encode returns the content of the record's file.
func (r *Record) Encode() ([]byte, error) {
	slices.SortFunc(r.Changes, func(a, b Change) int {
		return slices.Compare([]string{a.File, a.Setting, a.Value}, []string{b.File, b.Setting, b.Value})
	})
	content, err := yaml.Marshal(r)
	const header = "# The settings that \"fairlead uninstall --halyard\" reverts. Do not edit.\n"
	return append([]byte(header), content...), err
}

// Setting is a scalar in a profile or in service settings.
type Setting struct {
	// Name is the dotted path.
	Name   string
	Node   *yaml.Node
	isItem bool
}

// HasName reports whether name is one of the setting's spellings.
func (s Setting) HasName(name string) bool {
	return spinnaker.NormalizeKey(s.Name) == spinnaker.NormalizeKey(name)
}

// Settings lists the scalars of the documents that are always active. It omits lists of mappings.
func Settings(documents ...*yaml.Node) (settings []Setting) {
	var visit func(prefix string, n *yaml.Node)
	visit = func(prefix string, n *yaml.Node) {
		for key, value := range yamledit.Entries(n) {
			for _, scalar := range append([]*yaml.Node{value}, yamledit.Items(value)...) {
				if scalar := yamltree.ResolveAlias(scalar); scalar.Kind == yaml.ScalarNode {
					settings = append(settings, Setting{prefix + key, scalar, value.Kind == yaml.SequenceNode})
				}
			}
			visit(prefix+key+".", value)
		}
	}
	for _, document := range documents {
		values := map[string]spinnaker.SpringProperty{}
		spinnaker.FlattenProperties(values, "", yamledit.Root(document), "")
		if spinnaker.ActivationExpression(values) == "" {
			visit("", yamledit.Root(document))
		}
	}
	return settings
}

func (r *Record) index(file string, s Setting) int {
	return slices.IndexFunc(r.Changes, func(c Change) bool {
		return c.File == file && s.HasName(c.Setting) && c.Value == s.Node.Value
	})
}

// Update records the differences between two versions of a file. It returns the user's settings that were replaced.
func (r *Record) Update(file string, before, after []*yaml.Node) (replaced []string) {
	old := Settings(before...)
	slices.Reverse(old)
	changes := slices.DeleteFunc(slices.Clone(r.Changes), func(c Change) bool { return c.File == file })
	for _, s := range Settings(after...) {
		if slices.ContainsFunc(old, func(o Setting) bool { return o.HasName(s.Name) && o.Node.Value == s.Node.Value }) {
			if i := r.index(file, s); i >= 0 {
				changes = append(changes, r.Changes[i])
			}
			continue
		}
		change := Change{File: file, Setting: s.Name, Value: s.Node.Value}
		if i := slices.IndexFunc(old, func(o Setting) bool { return o.HasName(s.Name) }); i >= 0 && !s.isItem {
			if earlier := r.index(file, old[i]); earlier >= 0 {
				change.Previous = r.Changes[earlier].Previous
			} else {
				change.Previous, replaced = &old[i].Node.Value, append(replaced, s.Name)
			}
		}
		changes = append(changes, change)
	}
	r.Changes = changes
	return replaced
}
