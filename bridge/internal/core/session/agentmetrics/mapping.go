package agentmetrics

import (
	"bytes"
	"fmt"
	"math"
	"slices"
)

// maxCount is the end of the range in which a float64 holds every integer.
const maxCount = 1 << 53

// valueMapping converts the result of scanReport to the values of a report. It is immutable.
type valueMapping struct {
	key layoutKey
	// positions holds the scanned position of each value of the report.
	positions []uint16
	// allowsAnyValue is true at the positions of counters, gauges and the sums of histograms.
	allowsAnyValue []bool
}

// parseLayout returns the layout of a report that scanReport has accepted, or false if the parser rejects the layout.
// It parses the text with positions in place of values, so the parser decides what each line means.
func parseLayout(key layoutKey, text []byte) (*layout, bool) {
	accepted, rejected, err := parseFamilies(replaceValuesWithPositions(text))
	if err != nil {
		return nil, false
	}

	mapping := &valueMapping{key: key, allowsAnyValue: make([]bool, key.positionCount)}
	for _, family := range slices.Concat(accepted, rejected) {
		for _, metric := range family.GetMetric() {
			position := valuesOf(metric)[sumIndex] // This is also the only value of a counter or gauge.
			mapping.allowsAnyValue[int(position)] = true
		}
	}

	numbered := newReport(accepted, rejected)
	for _, position := range numbered.values {
		mapping.positions = append(mapping.positions, uint16(position))
	}
	numbered.layout.mapping = mapping
	return numbered.layout, true
}

func replaceValuesWithPositions(text []byte) []byte {
	replaced := make([]byte, 0, len(text))
	position := 0
	for line := range bytes.Lines(text) {
		if isComment(line) {
			replaced = append(replaced, line...)
			continue
		}
		prefix, _, _ := scanSample(line)
		position++
		// The decimal point makes the parser fail if the line's last number is a timestamp instead of a value.
		replaced = fmt.Appendf(replaced, "%s%d.0\n", prefix, position)
	}
	return replaced
}

// accepts reports whether the parser would return the scanned values unchanged. The parser has special rules for
// histograms with negative or fractional counts.
func (m *valueMapping) accepts(scanned []float64) bool {
	for position, value := range scanned {
		if !m.allowsAnyValue[position] && !isCount(value) {
			return false
		}
	}
	return true
}

func isCount(value float64) bool {
	return !math.Signbit(value) && value <= maxCount && value == math.Trunc(value)
}

func (m *valueMapping) arrange(scanned []float64) []float64 {
	values := make([]float64, len(m.positions))
	for i, position := range m.positions {
		values[i] = scanned[position]
	}
	return values
}
