package providers

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	resultsFile = "providers.json"
	chartFile   = "providers.svg"
	// maxLag is the lag above which a provider no longer keeps its cache.
	maxLag = time.Minute
)

// components has a value for each program on Spinnaker's side.
type components struct {
	Clouddriver float64 `json:"clouddriver"`
	Kubectl     float64 `json:"kubectl"`
	Bridges     float64 `json:"bridges"`
	Database    float64 `json:"database"`
}

func (c components) total() float64 { return c.Clouddriver + c.Kubectl + c.Bridges + c.Database }

func (c components) minus(o components) components {
	return components{c.Clouddriver - o.Clouddriver, c.Kubectl - o.Kubectl, c.Bridges - o.Bridges,
		c.Database - o.Database}
}

func (c components) times(factor float64) components {
	return components{c.Clouddriver * factor, c.Kubectl * factor, c.Bridges * factor, c.Database * factor}
}

// result is the measurement of one provider at one size.
type result struct {
	Provider  string     `json:"provider"`
	Clusters  int        `json:"clusters"`
	Cores     components `json:"cores"`
	MemoryMiB components `json:"memoryMiB"`
	// AgentCores and ServerBytesPerSecond are means for one cluster.
	AgentCores           float64 `json:"agentCores"`
	ServerBytesPerSecond float64 `json:"serverBytesPerSecond"`
	RowsPerSecond        float64 `json:"rowsPerSecond"`
	MedianLagSeconds     float64 `json:"medianLagSeconds"`
	MaxLagSeconds        float64 `json:"maxLagSeconds"`
	StageSeconds         float64 `json:"stageSeconds"`
}

func (r result) keepsUp() bool { return r.MaxLagSeconds <= maxLag.Seconds() }

// resultsOf returns the sizes at which a provider keeps its cache, in ascending order.
func resultsOf(provider string, results []result) []result {
	isOther := func(r result) bool { return r.Provider != provider || !r.keepsUp() }
	return slices.DeleteFunc(slices.Clone(results), isOther)
}

func formatTable(results []result) string {
	var table strings.Builder
	table.WriteString("| Provider | Clusters | Cores (Clouddriver + kubectl or bridges + database) | Memory, MiB " +
		"| Each agent | From each API server | Rows written | Lag: median, maximum | Deploy stage |\n" +
		"|---|---|---|---|---|---|---|---|---|\n")
	for _, r := range results {
		table.WriteString(r.formatRow() + "\n")
	}
	return table.String()
}

func (r result) formatRow() string {
	agent := "None"
	if r.Provider == fairleadName {
		agent = fmt.Sprintf("%.1f millicores", 1000*r.AgentCores)
	}
	return fmt.Sprintf("| %s | %d | %s | %s | %s | %.1f kB/s | %.0f/s | %.2f s, %.2f s | %.1f s |", r.Provider,
		r.Clusters, r.Cores.format("%.3f"), r.MemoryMiB.format("%.0f"), agent, r.ServerBytesPerSecond/1000,
		r.RowsPerSecond, r.MedianLagSeconds, r.MaxLagSeconds, r.StageSeconds)
}

// format returns the total and its parts. No provider has both kubectl and bridges.
func (c components) format(number string) string {
	return fmt.Sprintf(strings.ReplaceAll("N (N + N + N)", "N", number), c.total(), c.Clouddriver, c.Kubectl+c.Bridges,
		c.Database)
}

// formatRatios compares the providers at the largest size at which the built-in provider keeps its cache.
func formatRatios(results []result) string {
	builtIn, fairlead := resultsOf(builtInName, results), resultsOf(fairleadName, results)
	// Both providers have the same sizes, from the first one.
	if len(builtIn) == 0 || len(fairlead) < len(builtIn) {
		return ""
	}
	theirs, ours := builtIn[len(builtIn)-1], fairlead[len(builtIn)-1]
	return fmt.Sprintf("\nAt %d clusters, the built-in provider takes %.1f times Fairlead's CPU time on Spinnaker's "+
		"side, and %.1f times its traffic from the API servers.\n", theirs.Clusters,
		theirs.Cores.total()/ours.Cores.total(), theirs.ServerBytesPerSecond/ours.ServerBytesPerSecond)
}

func saveResults(dir string, results []result) error {
	content, err := json.MarshalIndent(results, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, resultsFile), append(content, '\n'), 0o644); err != nil {
		return err
	}
	chart, err := drawChart(results)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, chartFile), []byte(chart), 0o644)
}

// prepareOutput creates the directory for the results and tests a write, so that a long run does not lose them.
func prepareOutput(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	probe, err := os.CreateTemp(dir, "probe")
	if err != nil {
		return err
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}
