// Package measurement records benchmark measurements. It logs them as they are taken, and prints them as a table or as
// JSON at the end.
package measurement

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"time"
)

// Report holds the measurements of a benchmark.
type Report struct {
	// Figure is the name of the scenario that is being measured.
	Figure string
	// Lines holds the measurements of all scenarios so far.
	Lines []Measurement
}

// Measurement is one measured value, with an optional baseline and target.
type Measurement struct {
	Figure      string  `json:"figure"`
	Description string  `json:"what"`
	Value       float64 `json:"value"`
	Unit        string  `json:"unit"`
	// Baseline is the comparison value from the same run. Ratio is Value divided by Baseline.
	Baseline float64 `json:"beside,omitempty"`
	Ratio    float64 `json:"ratio,omitempty"`
	// Target describes the required value. Met reports whether Value meets the target.
	Target string `json:"wanted,omitempty"`
	Met    *bool  `json:"met,omitempty"`
}

// Logf prints a progress message to standard error.
func (s *Report) Logf(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, "%s %-8s %s\n", time.Now().Format("15:04:05"), s.Figure, fmt.Sprintf(format, arguments...))
}

// Record adds a measurement to the current scenario and logs it.
func (s *Report) Record(l Measurement) {
	l.Figure = s.Figure
	if l.Baseline > 0 {
		l.Ratio = l.Value / l.Baseline
	}
	s.Lines = append(s.Lines, l)
	s.Logf("%s: %s", l.Description, l.text())
}

func (l Measurement) text() string {
	text := formatNumber(l.Value) + " " + l.Unit
	if l.Baseline > 0 {
		text += fmt.Sprintf(" (beside %s, %.2f×)", formatNumber(l.Baseline), l.Ratio)
	}
	if l.Target != "" {
		text += ", wanted " + l.Target
	}
	if l.Met != nil && !*l.Met {
		text += " — MISSED"
	}
	return text
}

func formatNumber(v float64) string {
	switch {
	case v == float64(int64(v)):
		return fmt.Sprintf("%d", int64(v))
	case v < 10:
		return fmt.Sprintf("%.3g", v)
	default:
		return fmt.Sprintf("%.1f", v)
	}
}

// AtMost reports whether value is at most limit, in the form that Measurement.Met needs.
func AtMost(value, limit float64) *bool { met := value <= limit; return &met }

// AtLeast reports whether value is at least limit, in the form that Measurement.Met needs.
func AtLeast(value, limit float64) *bool { met := value >= limit; return &met }

// PrintTable prints the measurements of the current scenario as a Markdown table.
func (s *Report) PrintTable(title string) {
	fmt.Printf("\n%s: %s\n\n| what | measured | beside | ratio | wanted | |\n|---|---|---|---|---|---|\n", s.Figure,
		title)
	for _, l := range s.Lines {
		if l.Figure != s.Figure {
			continue
		}
		baseline, ratio, met := "", "", ""
		if l.Baseline > 0 {
			baseline, ratio = formatNumber(l.Baseline)+" "+l.Unit, fmt.Sprintf("%.2f×", l.Ratio)
		}
		if l.Met != nil {
			met = map[bool]string{true: "met", false: "missed"}[*l.Met]
		}
		fmt.Printf("| %s | %s %s | %s | %s | %s | %s |\n", l.Description, formatNumber(l.Value), l.Unit, baseline,
			ratio, l.Target, met)
	}
}

// WriteJSON writes the measurements of all scenarios to w.
func (s *Report) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(s.Lines)
}

// Percentile returns the value below which the share q of values lies, or 0 if there are no values.
func Percentile(values []float64, q float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[min(int(q*float64(len(values))), len(values)-1)]
}
