package agentmetrics

import (
	"bytes"
	"hash/maphash"
	"strconv"
)

// A report beyond these limits goes directly to the parser. They bound the size of a valueMapping, and the cost of a
// report that is parsed twice.
const (
	maxScannedLines     = 4 * maxSeries
	maxScannedLineBytes = 1024
)

// layoutKey identifies the text of a report without its values.
type layoutKey struct {
	hash uint64
	// positionCount is the length of the scanned values.
	positionCount int
}

// scanReport returns the key of a report's layout, and the number at the end of each sample line. The first sample has
// position 1. Position 0 holds zero, for a histogram that omits its sum or count. If the text is not formatted as
// agents format it, ok is false.
func scanReport(seed maphash.Seed, text []byte) (key layoutKey, scanned []float64, ok bool) {
	lineCount := bytes.Count(text, []byte("\n"))
	if lineCount > maxScannedLines {
		return layoutKey{}, nil, false
	}

	var hash maphash.Hash
	hash.SetSeed(seed)
	scanned = make([]float64, 1, 1+lineCount)
	for line := range bytes.Lines(text) {
		if isComment(line) {
			_, _ = hash.Write(line) // Writing to a hash never fails.
			continue
		}
		prefix, value, isSample := scanSample(line)
		if !isSample {
			return layoutKey{}, nil, false
		}
		_, _ = hash.Write(prefix)
		_ = hash.WriteByte('\n')
		scanned = append(scanned, value)
	}
	return layoutKey{hash.Sum64(), len(scanned)}, scanned, true
}

func isComment(line []byte) bool { return line[0] == '#' }

// scanSample splits a sample line into its last number and the text before that number.
func scanSample(line []byte) (prefix []byte, value float64, ok bool) {
	startsWithName := line[0] >= 'a' && line[0] <= 'z'
	isComplete := line[len(line)-1] == '\n'
	if !startsWithName || !isComplete || len(line) > maxScannedLineBytes {
		return nil, 0, false
	}

	start := bytes.LastIndexByte(line, ' ') + 1
	if start == 0 {
		return nil, 0, false
	}
	value, ok = parseValue(line[start : len(line)-1])
	return line[:start], value, ok
}

func parseValue(text []byte) (float64, bool) {
	if string(text) == "0" {
		return 0, true // Most values are zero.
	}
	for _, c := range text {
		if c == 'p' || c == 'P' || c == '_' {
			return 0, false // Unlike Go, Prometheus has no hexadecimal numbers or digit separators.
		}
	}
	value, err := strconv.ParseFloat(string(text), 64)
	return value, err == nil
}
