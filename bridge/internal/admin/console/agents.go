package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxVersionCards limits the versions that the summary shows. Agents report their own version, so any number of
// versions is possible.
const maxVersionCards = 12

// agentsPage is the template data for the agent list.
type agentsPage struct {
	table

	Agents []*adminv1.Agent
	// Versions lists the versions in use, outliers first. OmittedVersionCount counts those that did not fit.
	Versions            []agentVersion
	OmittedVersionCount int
	BridgeVersion       string
	Warning             string
}

// agentVersion counts the agents that run one version.
type agentVersion struct {
	// Version is "unknown" for agents that report none.
	Version                             string
	Count, OutdatedCount, RejectedCount int
}

// Version returns the version of an agent for display.
func (agentsPage) Version(a *adminv1.Agent) string { return versionOf(a) }

func versionOf(a *adminv1.Agent) string { return cmp.Or(a.GetVersion(), "unknown") }

// Status returns the value of the status filter that selects an agent.
func (agentsPage) Status(a *adminv1.Agent) string { return agentStatus(a) }

func agentStatus(a *adminv1.Agent) string {
	switch {
	case a.GetRefused():
		return "rejected"
	case a.GetOutdated() != "":
		return "outdated"
	}
	return "connected"
}

// VersionURL returns the address of the list with only one version.
func (p agentsPage) VersionURL(version string) string { return p.urlWith("version", version) }

func (c *Console) handleAgents(req *pageRequest) error {
	r, err := c.api.ListAgents(req.Context(), &adminv1.ListAgentsRequest{})
	if err != nil {
		return err
	}
	all := r.GetAgents()
	p := agentsPage{table: req.newTable(), BridgeVersion: r.GetVersion(), Warning: r.GetWarning()}
	versions, rank := countAgentVersions(all), map[string]int{}
	for i, v := range versions {
		rank[v.Version] = i
	}
	if p.Versions = versions; len(versions) > maxVersionCards { // Keep the last card, which is the usual version.
		p.Versions = append(slices.Clone(versions[:maxVersionCards-1]), versions[len(versions)-1])
		p.OmittedVersionCount = len(versions) - maxVersionCards
	}
	words, status, version := strings.Fields(strings.ToLower(p.QueryParam("q"))), p.QueryParam("status"),
		p.QueryParam("version")
	matching := slices.DeleteFunc(slices.Clone(all), func(a *adminv1.Agent) bool {
		return status != "" && agentStatus(a) != status || version != "" && versionOf(a) != version ||
			!containsAllWords(words, append([]string{a.GetAgent(), a.GetInstance(), versionOf(a), a.GetBridge()},
				a.GetAccounts()...))
	})
	slices.SortStableFunc(matching, func(a, b *adminv1.Agent) int {
		return cmp.Or(compareBool(b.GetRefused(), a.GetRefused()),
			compareBool(a.GetOutdated() == "", b.GetOutdated() == ""),
			cmp.Compare(rank[versionOf(a)], rank[versionOf(b)]))
	})
	p.Agents = limitRows(&p.table, matching, len(all))
	return c.render(req, http.StatusOK, "agents", page{Title: "Agents", ActiveTab: "agents", Body: p})
}

// countAgentVersions returns the versions of the agents. Rejected versions come first, then outdated versions, and
// within each class the rarest.
func countAgentVersions(agents []*adminv1.Agent) (versions []agentVersion) {
	index := map[string]int{}
	for _, a := range agents {
		if _, found := index[versionOf(a)]; !found {
			index[versionOf(a)], versions = len(versions), append(versions, agentVersion{Version: versionOf(a)})
		}
		v := &versions[index[versionOf(a)]]
		v.Count++
		switch agentStatus(a) {
		case "rejected":
			v.RejectedCount++
		case "outdated":
			v.OutdatedCount++
		}
	}
	slices.SortFunc(versions, func(a, b agentVersion) int {
		return cmp.Or(compareBool(a.RejectedCount == 0, b.RejectedCount == 0),
			compareBool(a.OutdatedCount == 0, b.OutdatedCount == 0), cmp.Compare(a.Count, b.Count),
			compareVersions(a.Version, b.Version))
	})
	return versions
}

// containsAllWords reports whether each of the lowercase words occurs in one of the fields.
func containsAllWords(words, fields []string) bool {
	if len(words) == 0 {
		return true
	}
	text := strings.ToLower(strings.Join(fields, "\n"))
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}
