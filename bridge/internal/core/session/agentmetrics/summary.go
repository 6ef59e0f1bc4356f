package agentmetrics

import (
	"maps"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
)

// maxSummand limits what one report adds to a total. A larger number would round away those of other agents.
const maxSummand = 1e12

// summaryMode is the form in which the summary exports a series.
type summaryMode int

const (
	summaryOmitted summaryMode = iota
	summaryPerAgent
	summaryTotal
)

func (s *series) chooseSummaryMode() summaryMode {
	if s.isKeptPerAgent() {
		return summaryPerAgent
	}
	if s.hasTotal() {
		return summaryTotal
	}
	return summaryOmitted
}

// isKeptPerAgent reports whether the summary has the series for each agent. These are the series by which the provided
// alerts and dashboards name an agent.
func (s *series) isKeptPerAgent() bool {
	switch s.name {
	case "fairlead_agent_connected", "fairlead_agent_config_valid", "fairlead_agent_kinds_differing",
		"fairlead_agent_rows_missing", "fairlead_agent_outbox_bytes", "process_resident_memory_bytes":
		return true
	case "fairlead_agent_credentials_reads_total":
		return s.hasLabel("result", "failed")
	case "fairlead_agent_watches":
		return s.hasLabel("state", "waiting") || s.hasLabel("state", "forbidden")
	default:
		return false
	}
}

// hasTotal reports whether a sum of the series is meaningful. A runtime metric without an agent label would look like
// the bridge's own.
func (s *series) hasTotal() bool {
	isTimestamp := strings.HasSuffix(s.name, "_timestamp_seconds")
	isRuntimeMetric := slices.Contains(allowedRuntimeMetrics, s.name)
	return !isTimestamp && !isRuntimeMetric
}

func (s *series) hasLabel(name, value string) bool {
	return slices.ContainsFunc(s.labels, func(label *dto.LabelPair) bool {
		return label.GetName() == name && label.GetValue() == value
	})
}

// isSummand reports whether a value may be added to a total. It is false for NaN.
func isSummand(value float64) bool { return value >= 0 && value <= maxSummand }

// recordIncreases adds the increases between two reports of a session to their series. The caller holds Store.mu.
func recordIncreases(before, after report) {
	previous := before.valuesIn(after.layout)
	for _, f := range after.layout.fields {
		for i := f.start; i < f.end; i++ {
			increase := after.values[i] - previous[i]
			hasIncreased := increase > 0 && isSummand(increase)
			if hasIncreased && f.series.metricType != dto.MetricType_GAUGE {
				f.series.increases[i-f.start] += increase
			}
		}
	}
}

// summarize returns the summary of one family.
func (s *Store) summarize(parts []familyPart) []*dto.Metric {
	var metrics []*dto.Metric
	sums := map[*series]float64{}
	for _, part := range parts {
		for _, f := range part.fields() {
			reported := part.agent.sample(f)
			if reported.series.summaryMode == summaryPerAgent {
				metrics = append(metrics, part.agent.toMetric(reported))
				continue
			}
			if reported.series.summaryMode == summaryTotal && isSummand(reported.values[0]) {
				sums[reported.series] += reported.values[0]
			}
		}
	}
	return append(metrics, s.totals(sums)...)
}

// totals returns a metric without an agent label for each series of a family. A gauge has its value from sums.
func (s *Store) totals(sums map[*series]float64) []*dto.Metric {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Histograms with different buckets cannot be added, so the most common buckets are used.
	byLabels := map[string]*series{}
	for candidate := range sums {
		chosen := byLabels[candidate.labelsKey]
		if chosen == nil || candidate.isMoreCommonThan(chosen) {
			byLabels[candidate.labelsKey] = candidate
		}
	}

	metrics := make([]*dto.Metric, 0, len(byLabels))
	for _, key := range slices.Sorted(maps.Keys(byLabels)) {
		chosen := byLabels[key]
		total := sample{chosen, slices.Clone(chosen.increases)}
		if chosen.metricType == dto.MetricType_GAUGE {
			total.values[0] = sums[chosen]
		}
		metrics = append(metrics, total.toMetric(chosen.labels))
	}
	return metrics
}

// isMoreCommonThan reports whether more sessions report s than other, and breaks ties the same way in every scrape. The
// caller holds Store.mu.
func (s *series) isMoreCommonThan(other *series) bool {
	if s.references != other.references {
		return s.references > other.references
	}
	return s.boundsKey < other.boundsKey
}
