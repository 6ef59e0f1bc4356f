package doctor

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/generated"
)

var update = flag.Bool("update", false, "regenerate the reference of the checks")

// referencePage uses ~ in place of the backtick, which a raw string cannot contain.
const referencePage = `# Doctor checks

[~fairlead doctor~](../troubleshoot/README.md#run-diagnostics) prints the cause and a fix for each check that fails.
~--all~ also shows why a check was skipped. The checks of groups only warn.

Bridges run the continuous checks all the time. Their errors and warnings are
[the list of problems](../troubleshoot/README.md#list-the-problems), except for advice and intentional states.

| Check | Passes if | Continuous |
|---|---|---|
%s
If ~plugin-self-check~ reports an error, the plugin withholds all agent accounts from Clouddriver.

A bridge reports a full disk or a missing privilege when one of its writes fails; ~doctor~ also tests a scratch table.
~groups-readable~ scans the stored manifests less often as they grow; ~doctor~ scans them immediately.
~accounts-writable~ reports a blocked change until a change succeeds, or you run ~fairlead account acknowledge~.
~accounts-permissions~ cannot find a role that has no members.

For ~database-shared~, each bridge [changes a marker row](../design/cache-probe.md) every 10 seconds, and each
Clouddriver reads it. The check fails within a minute if those reads fail, hang or lag by more than 20 to 30 seconds,
and until a read is current. For example, it fails if Clouddriver's database user is locked.
~plugin-loaded~ reports a hung or stopped Clouddriver.

~clouddriver-tasks~ and ~clouddriver-requests~ also fail within a minute, and until an attempt succeeds. The plugin
[tests the task repository and Clouddriver's own port](../design/cache-probe.md#tasks-and-requests) every 8 seconds,
and stores nothing. For example, ~clouddriver-tasks~ fails if Clouddriver's Redis server has become a read-only replica.
`

func TestReference_ListsEveryCheck(t *testing.T) {
	// The callers of Run add these findings.
	checks := append(slices.Concat(continuousChecks(), onDemandChecks()),
		check{name: "configuration", successMessage: "the file in --config is valid"},
		check{name: "database-ca", successMessage: "database.caFile has a CA bundle"},
		check{name: "database-dsn", successMessage: "database.dsn is valid"},
		check{name: "database-password", successMessage: "database.passwordFile is readable"},
		check{name: "single-sign-on", successMessage: "the bridge can use the identity provider"})
	var rows []string
	for _, c := range checks {
		if c.successMessage == "" {
			t.Errorf("the check %s has no success message", c.name)
		}
		continuous := "no"
		if slices.ContainsFunc(continuousChecks(), func(other check) bool { return other.name == c.name }) {
			continuous = "yes"
		}
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %s |\n", c.name, c.successMessage, continuous))
	}
	slices.Sort(rows)
	generated.Check(t, "../../../../docs/reference/doctor-checks.md",
		fmt.Sprintf(strings.ReplaceAll(referencePage, "~", "`"), strings.Join(rows, "")), *update)
}
