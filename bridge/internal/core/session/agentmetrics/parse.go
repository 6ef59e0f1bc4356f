package agentmetrics

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/fairlead/fairlead/internal/limits"
)

// Limits for the metrics of one agent.
const (
	MaxReportBytes = limits.MetricsBytes
	maxSeries      = limits.MetricSeries
	maxLabels      = 4
	maxNameBytes   = 128
	maxHelpBytes   = 512
)

// maxParsedLabels bounds the Prometheus parser's time, which is quadratic in the labels of a line.
const maxParsedLabels = 32

var errTooManyLabels = fmt.Errorf("a line has more than %d labels", maxParsedLabels)

// agentLabel is the label that the bridge adds.
const agentLabel = "agent"

// allowedRuntimeMetrics are accepted in addition to fairlead_agent_*.
var allowedRuntimeMetrics = []string{"process_resident_memory_bytes", "process_cpu_seconds_total",
	"process_start_time_seconds", "go_goroutines"}

// parseFamilies returns the acceptable families of a report, and the other families. Families and labels are sorted by
// name.
func parseFamilies(text []byte) (accepted, rejected []*dto.MetricFamily, err error) {
	parsed, err := parseText(text)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot parse metrics: %w", err)
	}

	count := 0
	for _, name := range slices.Sorted(maps.Keys(parsed)) {
		family := parsed[name]
		for _, metric := range family.GetMetric() {
			slices.SortFunc(metric.GetLabel(), compareLabels)
		}
		exceedsLimit := count+seriesCount(family) > maxSeries
		if exceedsLimit || !isAcceptable(family) {
			rejected = append(rejected, family)
			continue
		}
		count += seriesCount(family)
		accepted = append(accepted, family)
	}
	return accepted, rejected, nil
}

// parseText runs the Prometheus parser, which panics on some histograms whose name is inside the braces.
func parseText(text []byte) (families map[string]*dto.MetricFamily, err error) {
	for line := range bytes.Lines(text) {
		if bytes.Count(line, []byte("=")) > maxParsedLabels {
			return nil, errTooManyLabels
		}
	}

	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("parser failed: %v", cause)
		}
	}()
	parser := expfmt.NewTextParser(model.LegacyValidation)
	return parser.TextToMetricFamilies(bytes.NewReader(text))
}

// seriesCount returns the number of Prometheus series in a family.
func seriesCount(family *dto.MetricFamily) int {
	count := len(family.GetMetric())
	for _, metric := range family.GetMetric() {
		if histogram := metric.GetHistogram(); histogram != nil {
			count += len(histogram.GetBucket()) + 1
		}
	}
	return count
}

func isAcceptable(family *dto.MetricFamily) bool {
	if !isAllowedName(family.GetName()) || !isAllowedType(family.GetType()) {
		return false
	}
	seen := map[string]bool{}
	for _, metric := range family.GetMetric() {
		labels := metric.GetLabel()
		if len(labels) > maxLabels || slices.ContainsFunc(labels, isInvalidLabel) {
			return false
		}
		key := labelsKey(labels)
		if seen[key] {
			return false
		}
		seen[key] = true
	}
	return true
}

func isAllowedName(name string) bool {
	if len(name) > maxNameBytes {
		return false
	}
	return strings.HasPrefix(name, "fairlead_agent_") || slices.Contains(allowedRuntimeMetrics, name)
}

func isAllowedType(t dto.MetricType) bool {
	return t == dto.MetricType_COUNTER || t == dto.MetricType_GAUGE || t == dto.MetricType_HISTOGRAM
}

func isInvalidLabel(label *dto.LabelPair) bool {
	if label.GetName() == agentLabel {
		return true
	}
	return len(label.GetValue()) > limits.AccountNameBytes || !utf8.ValidString(label.GetValue())
}

func compareLabels(a, b *dto.LabelPair) int { return cmp.Compare(a.GetName(), b.GetName()) }

// labelsKey identifies a sorted list of valid labels. The separator cannot occur in UTF-8.
func labelsKey(labels []*dto.LabelPair) string {
	var key strings.Builder
	for _, label := range labels {
		key.WriteString(label.GetName() + "\xff" + label.GetValue() + "\xff")
	}
	return key.String()
}
