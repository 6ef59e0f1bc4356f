package main

import (
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/fairlead/fairlead/agent/internal/metrics"
)

// metricsTemplate is the text that a real agent sends to a bridge, with values that can be replaced. Gathering a
// registry for each agent would cost more than the rest of an idle session.
type metricsTemplate struct {
	lines []metricsLine
	bytes int
}

// metricsLine is a constant line if value is 0. Otherwise, text ends before the value.
type metricsLine struct {
	text  string
	value float64
}

// readMetricsTemplate reads a scrape of a real agent.
func readMetricsTemplate(file string) (metricsTemplate, error) {
	scrape, err := os.Open(file)
	if err != nil {
		return metricsTemplate{}, err
	}
	defer scrape.Close()
	text, err := metrics.EncodeForBridge(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(scrape)
		byName := func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) }
		return slices.SortedFunc(maps.Values(families), byName), err
	}))

	template := metricsTemplate{bytes: len(text)}
	for line := range strings.Lines(string(text)) {
		template.lines = append(template.lines, parseMetricsLine(line))
	}
	return template, err
}

// parseMetricsLine makes the resident memory and the counters that are in use variable.
func parseMetricsLine(line string) metricsLine {
	name := line[:max(strings.IndexAny(line, "{ "), 0)]
	isVariable := strings.HasSuffix(name, "_total") || name == "process_resident_memory_bytes"
	valueStart := strings.LastIndex(line, " ") + 1
	value, _ := strconv.ParseFloat(strings.TrimSpace(line[valueStart:]), 64)
	if !isVariable || value == 0 {
		return metricsLine{text: line}
	}
	return metricsLine{text: line[:valueStart], value: value}
}

// newGatherer returns the metrics source of one agent, whose values grow at their own speed.
func (t metricsTemplate) newGatherer() func() ([]byte, error) {
	startedAt := time.Now()
	growthPerMinute := (1 + rand.Float64()) / 50
	return func() ([]byte, error) {
		factor := 1 + growthPerMinute*(1+time.Since(startedAt).Minutes())
		text := make([]byte, 0, t.bytes+len(t.lines))
		for _, line := range t.lines {
			text = line.appendScaled(text, factor)
		}
		return text, nil
	}
}

func (l metricsLine) appendScaled(text []byte, factor float64) []byte {
	text = append(text, l.text...)
	if l.value == 0 {
		return text
	}
	value := l.value * factor
	if isCount := l.value == math.Floor(l.value); isCount {
		value = math.Floor(value)
	}
	return append(strconv.AppendFloat(text, value, 'g', -1, 64), '\n')
}
