package providers

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/generated"
)

var update = flag.Bool("update", false, "redraw the README's chart from the published results")

const publishedDir = "../../../docs/images"

func TestChart_ShowsThePublishedResults(t *testing.T) {
	content, err := os.ReadFile(filepath.Join(publishedDir, resultsFile))
	if err != nil {
		t.Fatal(err)
	}
	var results []result
	if err := json.Unmarshal(content, &results); err != nil {
		t.Fatal(err)
	}

	chart, err := drawChart(results)
	if err != nil {
		t.Fatal(err)
	}
	generated.Check(t, filepath.Join(publishedDir, chartFile), chart, *update)
}

func TestFormatCores_HasTwoDigitsAndNoExponent(t *testing.T) {
	for cores, want := range map[float64]string{0.123: "0.12 cores", 1.26: "1.3 cores", 143: "140 cores"} {
		if got := formatCores(cores); got != want {
			t.Errorf("%g: got %q, want %q", cores, got, want)
		}
	}
}
