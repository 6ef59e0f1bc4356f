package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// tableNamespaceCheck names the finding with which a bridge in SQL mode reports its table namespace to other bridges.
// Users never see it.
const tableNamespaceCheck = "table-namespace"

func (m *Monitor) tableNamespaceFinding() problem.Finding {
	return problem.Finding{Check: tableNamespaceCheck, Level: problem.OK, Text: m.opts.Config.Cache.TableNamespace}
}

// tableNamespaceConflicts returns a warning while another bridge uses another table namespace. The bridges keep
// running, because that is also a step of a rolling update.
func (m *Monitor) tableNamespaceConflicts() []problem.Finding {
	if m.opts.Config.Cache.IsPolling() {
		return nil
	}

	own := m.opts.Config.Cache.TableNamespace
	reports := m.opts.Peers.RemoteProblems()
	for _, bridge := range slices.Sorted(maps.Keys(reports)) {
		for _, f := range reports[bridge] {
			if f.Check != tableNamespaceCheck || strings.EqualFold(f.Text, own) {
				continue
			}
			return []problem.Finding{newNamespaceConflict(m.opts.Config.Name, own, bridge, f.Text)}
		}
	}
	return nil
}

func newNamespaceConflict(bridge, namespace, otherBridge, otherNamespace string) problem.Finding {
	return problem.Finding{Check: doctor.CheckTableNamespace, Level: problem.Warning, Code: reasoncode.Mismatch,
		Text: fmt.Sprintf("bridges on this database use different table namespaces (%s has %q, and %s has %q), "+
			"so another installation may be using it", bridge, namespace, otherBridge, otherNamespace),
		Fix: "finish the update if you are changing cache.tableNamespace, or else " + doctor.SeparateDatabaseFix}
}
