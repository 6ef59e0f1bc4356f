package agentmetrics

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestParseText_RejectsLongLabelLists(t *testing.T) {
	var labels []string
	for n := range maxParsedLabels + 1 {
		labels = append(labels, fmt.Sprintf(`l%d = "v"`, n))
	}
	report := func(labels []string) []byte { return fmt.Appendf(nil, "x{%s} 1\n", strings.Join(labels, ",")) }

	if _, err := parseText(report(labels[1:])); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	if _, err := parseText(report(labels)); !errors.Is(err, errTooManyLabels) {
		t.Errorf("above the limit: got %v, want %v", err, errTooManyLabels)
	}
}
