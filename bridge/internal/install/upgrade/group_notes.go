package upgrade

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// While one of these migrations is pending, the upgrade notes of its release are new to the installation.
const (
	migrationOf040 = "00043_agent_upgrade.sql"
	migrationOf050 = "00051_rollout_target_key.sql"
)

// groupNote is an upgrade note of the changelog that affects only some groups.
type groupNote struct {
	migration string
	affects   func(groupspec.Spec) bool
	text, fix string
}

func groupNotes() []groupNote {
	return []groupNote{{
		migration: migrationOf050,
		affects:   toleratesFailedCanary,
		text:      "a failed canary stops a rollout despite maxFailures",
		fix:       "make sure that the first wave has only clusters that must succeed",
	}, {
		migration: migrationOf050,
		affects:   syncsUnnamedMembers,
		text:      "a new member that is not selected by name is no longer synced automatically",
		fix:       `run "fairlead group sync" when a cluster joins, or select the members by name`,
	}, {
		migration: migrationOf050,
		affects:   func(g groupspec.Spec) bool { return g.SyncOnConnect },
		text:      "an earlier release that used values or verification Jobs is no longer synced automatically",
		fix:       `deploy those releases again after the upgrade, or run "fairlead group sync" for a member that is behind`,
	}}
}

func toleratesFailedCanary(g groupspec.Spec) bool {
	hasOneWave := len(g.Waves) == 0 || g.Waves[0].Share == 1
	return g.MaxFailures > 0 && !hasOneWave
}

func syncsUnnamedMembers(g groupspec.Spec) bool {
	// A pattern matches itself, so it stands for the members that it selects.
	selectsUnnamed := func(pattern string) bool { return !g.SelectsByName(pattern) }
	return g.SyncOnConnect && slices.ContainsFunc(g.Accounts, selectsUnnamed)
}

// checkGroupNotes names the groups that each new upgrade note affects.
func checkGroupNotes(groups []groupspec.Spec, pendingMigrations []string) (findings []doctor.Finding) {
	for _, note := range groupNotes() {
		if !slices.Contains(pendingMigrations, note.migration) {
			continue
		}
		var names []string
		for _, g := range groups {
			if note.affects(g) {
				names = append(names, g.Name)
			}
		}
		if len(names) == 0 {
			continue
		}
		slices.Sort(names)
		findings = append(findings, doctor.Finding{
			Check: "groups", Level: doctor.Warning, Code: reasoncode.Outdated, Fix: note.fix,
			Text: "after the upgrade, " + note.text + " in these groups: " + strings.Join(names, ", "),
		})
	}
	return findings
}
