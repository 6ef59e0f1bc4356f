package providers

import (
	"math"
	"strings"
	"testing"
)

func newResult(provider string, clusters int, cores, lagSeconds float64) result {
	return result{Provider: provider, Clusters: clusters, Cores: components{Clouddriver: cores},
		ServerBytesPerSecond: 1000 * cores, MaxLagSeconds: lagSeconds}
}

func TestFormatRatios_UsesTheLargestSizeThatKeepsUp(t *testing.T) {
	text := formatRatios([]result{
		newResult(builtInName, 8, 1, 40), newResult(builtInName, 16, 1.5, 60), newResult(builtInName, 32, 2, 61),
		newResult(fairleadName, 8, 0.1, 1), newResult(fairleadName, 16, 0.125, 1), newResult(fairleadName, 32, 0.2, 1),
	})
	if !strings.Contains(text, "At 16 clusters") || !strings.Contains(text, "takes 12.0 times") {
		t.Errorf("got %q", text)
	}
}

func TestEstimateCores_InterpolatesAndThenScales(t *testing.T) {
	results := []result{newResult(builtInName, 10, 1, 1), newResult(builtInName, 20, 3, 1)}
	for clusters, want := range map[float64]float64{15: 2, 20: 3, 200: 30} {
		if got := estimateCores(results, clusters); math.Abs(got-want) > 1e-9 {
			t.Errorf("%g clusters: got %g cores, want %g", clusters, got, want)
		}
	}
}
