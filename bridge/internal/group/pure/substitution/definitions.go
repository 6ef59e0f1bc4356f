package substitution

import (
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
)

// Definitions holds the settings that determined the values of a deploy. Unlike a Snapshot, it also has the values of a
// member that joins later. Its JSON is stored in the desired state.
type Definitions struct {
	Values    groupspec.Values     `json:"values,omitempty"`
	Overrides []groupspec.Override `json:"overrides,omitempty"`
	// Names lists the values that the deploy used.
	Names []string `json:"names,omitempty"`
	// Labels has the labels of the members that missed the deploy.
	Labels map[string]map[string]string `json:"labels,omitempty"`
}

// NewDefinitions returns the settings of a group that determine the given references.
func NewDefinitions(spec *groupspec.Spec, references []string, labels map[string]map[string]string) *Definitions {
	d := &Definitions{}
	for _, reference := range references {
		if name, isValue := strings.CutPrefix(reference, valuePrefix); isValue {
			d.Names = append(d.Names, name)
		}
		if reference != accountReference {
			d.Labels = labels
		}
	}
	d.Values = d.selectValues(spec.Values)
	for _, o := range spec.Overrides {
		if o.Values = d.selectValues(o.Values); len(o.Values) > 0 {
			d.Overrides = append(d.Overrides, o)
		}
	}
	return d
}

func (d *Definitions) selectValues(all groupspec.Values) groupspec.Values {
	selected := maps.Clone(all)
	maps.DeleteFunc(selected, func(name string, _ any) bool { return !slices.Contains(d.Names, name) })
	return selected
}

// Lookup returns the values that the deploy had, or would have had, for a member with the given labels.
func (d *Definitions) Lookup(member string, labels map[string]string) Lookup {
	if deployed, found := d.Labels[member]; found {
		labels = deployed
	}
	return ForMember(&groupspec.Spec{Values: d.Values, Overrides: d.Overrides}, member, labels)
}

// FindNewOverride returns the name of a value that an override now sets differently for a member, or "".
func (d *Definitions) FindNewOverride(spec *groupspec.Spec, member string, labels map[string]string) string {
	current, lookup := spec.ValuesFor(member, labels), d.Lookup(member, labels)
	for _, name := range d.Names {
		if deployed, err := lookup(valuePrefix + name); current[name].IsOverride() &&
			(err != nil || deployed.Text != current[name].Text) {
			return name
		}
	}
	return ""
}
