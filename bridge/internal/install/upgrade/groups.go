package upgrade

import (
	"fmt"
	"slices"
	"strings"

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

// checkGroups reports the stored groups that this version cannot read, and the groups whose behavior changes.
func checkGroups(configured []groupspec.Spec, stored []store.Group, pendingMigrations []string) []doctor.Finding {
	groups, findings := parseGroups(configured, stored)
	findings = append(findings, checkGroupNotes(groups, pendingMigrations)...)

	var names []string
	for _, g := range groups {
		var first groupspec.Wave
		if len(g.Waves) > 0 {
			first = g.Waves[0]
		}
		if g.DefaultSoak(first) > 0 {
			names = append(names, g.Name)
		}
	}
	if len(names) == 0 {
		return findings
	}
	slices.Sort(names)
	f := doctor.Finding{Check: "groups", Level: doctor.OK, Text: fmt.Sprintf(
		"the first wave soaks for up to %s by default in these groups: %s", groupspec.Default().CanarySoak,
		strings.Join(names, ", "))}
	if slices.Contains(pendingMigrations, migrationOf040) {
		f.Level, f.Code, f.Text = doctor.Warning, reasoncode.Outdated, "after the upgrade, "+f.Text
		f.Fix = `allow for that time in stage timeouts, or set "soak: 0s" on the first wave after the upgrade, because ` +
			"earlier versions did not store that value"
	}
	return append(findings, f)
}
