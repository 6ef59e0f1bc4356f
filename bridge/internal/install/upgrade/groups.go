package upgrade

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// parseGroups returns the groups that are in effect, and reports the stored groups that this version cannot read.
func parseGroups(configured []groupspec.Spec,
	stored []store.Group) (groups []groupspec.Spec, findings []doctor.Finding) {
	groups = slices.Clone(configured)
	for _, row := range stored {
		g, err := config.ParseGroup(row.Definition)
		if err != nil {
			findings = append(findings, doctor.Finding{
				Check: "groups", Level: doctor.Warning, Code: reasoncode.InvalidConfiguration,
				Text: fmt.Sprintf("this version cannot use the stored group %s: %s", row.Name, err),
				Fix:  `correct the group with "fairlead group edit" before you upgrade`,
			})
		} else if !slices.ContainsFunc(groups, func(other groupspec.Spec) bool { return other.Name == g.Name }) {
			groups = append(groups, g)
		}
	}
	return groups, findings
}
