// Package figure writes down what a bench measures: said as it goes on, and as a table or JSON at the end.
package figure

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"time"
)

// Sheet holds the measurements of a bench.
type Report struct {
	// Figure is the one that is being measured.
	Figure string
	// Lines are the measurements of all figures so far.
	Lines []Measurement
}

// Line is one measurement.
type Measurement struct {
	Figure      string  `json:"figure"`
	Description string  `json:"what"`
	Value       float64 `json:"value"`
	Unit        string  `json:"unit"`
	// Beside is the same of what it is compared with in the same run, Ratio the value in relation to it.
	Baseline float64 `json:"beside,omitempty"`
	Ratio    float64 `json:"ratio,omitempty"`
	// Wanted says what it should be; Met whether it is.
	Target string `json:"wanted,omitempty"`
	Met    *bool  `json:"met,omitempty"`
}

// Tell says on standard error what goes on.
func (s *Report) Logf(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, "%s %-8s %s\n", time.Now().Format("15:04:05"), s.Figure, fmt.Sprintf(format, arguments...))
}

// Note keeps a measurement of the figure.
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

// AtMost tells whether a value is no more than it should be.
func AtMost(value, limit float64) *bool { met := value <= limit; return &met }

// AtLeast tells whether a value is no less than it should be.
func AtLeast(value, limit float64) *bool { met := value >= limit; return &met }

// Table prints the figure's lines.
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

// JSON writes the lines of all figures.
func (s *Report) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(s.Lines)
}
