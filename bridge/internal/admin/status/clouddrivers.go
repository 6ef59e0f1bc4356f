package status

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
)

// reportingCheck names the finding with which a bridge lists the Clouddrivers that report to it. Users never see it.
const reportingCheck = "plugin-reporting"

func reportingFinding(clouddrivers []string) problem.Finding {
	return problem.Finding{Check: reportingCheck, Level: problem.OK, Text: strings.Join(clouddrivers, "\n")}
}

// silentClouddrivers returns the Clouddrivers that are connected to this bridge, but report to no bridge.
func (m *Monitor) silentClouddrivers() []string {
	reports := m.opts.Peers.RemoteProblems()
	bridges := m.opts.Directory.OtherBridges()
	return m.opts.Plugin().SilentClouddrivers(func(name string) bool {
		for _, bridge := range bridges {
			if mayReceiveReports(reports[bridge.Name], name) {
				return true
			}
		}
		return false
	})
}

// mayReceiveReports reports whether a Clouddriver may be reporting to the bridge that has sent the findings.
func mayReceiveReports(findings []problem.Finding, clouddriver string) bool {
	for _, f := range findings {
		if f.Check == reportingCheck {
			return slices.Contains(strings.Split(f.Text, "\n"), clouddriver)
		}
	}
	return true // The bridge is older or unreachable.
}
