package agentmetrics

import (
	"fmt"

	dto "github.com/prometheus/client_model/go"
)

// report holds the accepted metrics that an agent sent at one time. It is immutable.
type report struct {
	layout *layout
	values []float64
}

func newReport(accepted, rejected []*dto.MetricFamily) report {
	l := &layout{rejectedCount: len(rejected)}
	var values []float64
	for _, family := range accepted {
		firstField := len(l.fields)
		for _, metric := range family.GetMetric() {
			firstValue := len(values)
			values = append(values, valuesOf(metric)...)
			unshared := &series{descriptor: describe(family, metric)}
			l.fields = append(l.fields, field{unshared, spanFrom(values, firstValue)})
		}
		l.families = append(l.families, spanFrom(l.fields, firstField))
	}
	l.valueCount = len(values)
	return report{l, values}
}

func (r report) sample(f field) sample { return sample{f.series, r.values[f.start:f.end]} }

// valuesIn returns the report's values in the order of another layout. A series that the report lacks is zero.
func (r report) valuesIn(target *layout) []float64 {
	if r.layout == target {
		return r.values
	}

	bySeries := make(map[*series][]float64, len(r.layout.fields))
	for _, f := range r.layout.fields {
		bySeries[f.series] = r.sample(f).values
	}
	values := make([]float64, target.valueCount)
	for _, f := range target.fields {
		copy(values[f.start:f.end], bySeries[f.series])
	}
	return values
}

// parseReport reads a report with the Prometheus parser alone.
func parseReport(text []byte) (report, error) {
	accepted, rejected, err := parseFamilies(text)
	if err != nil {
		return report{}, err
	}
	return newReport(accepted, rejected), nil
}

// decodeReport has the result of parseReport, but avoids the parser if a session already reports the same layout.
func (s *Store) decodeReport(text []byte) (report, error) {
	if len(text) > MaxReportBytes {
		return report{}, fmt.Errorf("metrics are too large (%d bytes, maximum %d)", len(text), MaxReportBytes)
	}
	key, scanned, ok := scanReport(s.layoutSeed, text)
	if !ok {
		return parseReport(text)
	}

	l, ok := s.findLayout(key)
	if !ok {
		l, ok = parseLayout(key, text)
	}
	if !ok || !l.mapping.accepts(scanned) {
		return parseReport(text)
	}
	return report{l, l.mapping.arrange(scanned)}, nil
}

func (s *Store) findLayout(key layoutKey) (*layout, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	shared, ok := s.layouts.byKey[key]
	if !ok {
		return nil, false
	}
	return shared.layout, true
}
