package diff

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
)

// DescribeEdits names the fields in which a live object differs from a stored object, and their managers, such as
// "image by kubectl-set". The text has no values. It is empty if the objects are equal or cannot be compared.
//
// The metadata and the replicas are named only if nothing else differs, because controllers change them routinely.
func DescribeEdits(stored, live plan.Object) string {
	if live.StringField("apiVersion") != stored.StringField("apiVersion") {
		return ""
	}
	c := Compare(stored, live)
	if others := slices.DeleteFunc(slices.Clone(c.fields), func(f field) bool {
		return f.path.hasPrefix("metadata") || f.path.is("spec", "replicas")
	}); len(others) > 0 {
		c.fields = others
	}
	count, owners := len(c.fields), parseManagedFields(live)
	c.fields = c.fields[:min(count, maxNamedItems)]
	for i, f := range c.fields {
		c.fields[i].owner = owners.ownerOf(f.path)
	}
	var names []string
	for _, change := range c.Changes(Public) {
		if change.Manager != "" {
			change.Field += " by " + change.Manager
		}
		names = append(names, change.Field)
	}
	return formatList(names, count)
}
