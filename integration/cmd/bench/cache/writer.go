package cache

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/integration/figure"
)

// writerBenchPattern selects the Go benchmarks of the bridge's writer: new and changed rows, written by four workers
// and as raw upserts on four connections.
const writerBenchPattern = "^BenchmarkCommit$/^(new|changed)$/^(workers|raw)=4$"

// writerMetrics maps the names of a Go benchmark's units to its results.
type writerMetrics = map[string]float64

// runWriterBenchmark runs one round, and returns the results by kind of row and method, such as "new raw". The writer
// is internal to the bridge, so this runs its package's Go benchmark. The working directory must be the repository
// root.
func runWriterBenchmark(ctx context.Context, b *bench) (map[string]writerMetrics, error) {
	command := exec.CommandContext(ctx, "go", "test", "-vet=off", "-run", "^$", "-bench", writerBenchPattern,
		"-benchtime", strconv.Itoa(b.writerRows)+"x", "./bridge/internal/cache")
	command.Env = append(os.Environ(), "FAIRLEAD_TEST_DATABASE="+b.database)
	output, err := command.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, output)
	}
	measured := map[string]writerMetrics{}
	for text := range strings.Lines(string(output)) {
		name, rest, found := strings.Cut(text, "\t")
		if parts := strings.Split(name, "/"); found && len(parts) == 3 {
			method, _, _ := strings.Cut(parts[2], "=")
			measured[parts[1]+" "+method] = parseBenchMetrics(rest)
		}
	}
	for _, name := range []string{"new workers", "new raw", "changed workers", "changed raw"} {
		if measured[name]["rows/s"] == 0 {
			return nil, fmt.Errorf("the benchmark has no rate for %q:\n%s", name, output)
		}
	}
	return measured, nil
}

// measureWriter measures the bridge's writer in isolation. It reports the round with the median ratio to raw upserts.
func measureWriter(ctx context.Context, b *bench) (err error) {
	rounds := make([]map[string]writerMetrics, b.writerRounds)
	ratio := func(round map[string]writerMetrics, kind string) float64 {
		return round[kind+" workers"]["rows/s"] / round[kind+" raw"]["rows/s"]
	}
	for i := range rounds {
		if rounds[i], err = runWriterBenchmark(ctx, b); err != nil {
			return err
		}
		b.Logf("round %d: new rows %.2f×, changed rows %.2f×", i+1, ratio(rounds[i], "new"), ratio(rounds[i], "changed"))
	}
	for _, kind := range []string{"new", "changed"} {
		slices.SortFunc(rounds, func(x, y map[string]writerMetrics) int {
			return cmp.Compare(ratio(x, kind), ratio(y, kind))
		})
		median := rounds[(len(rounds)-1)/2]
		ours, raw := median[kind+" workers"], median[kind+" raw"]
		l := figure.Measurement{
			Description: kind + " bodies of 5 kB with a link each",
			Value:       ours["rows/s"],
			Unit:        "rows/s",
			Baseline:    raw["rows/s"],
			Target:      "≥ 0.8× raw, ≥ 3000 rows/s",
		}
		l.Met = figure.AtLeast(l.Value, max(0.8*l.Baseline, 3000))
		b.Record(l)
		b.Record(figure.Measurement{
			Description: "… the database's CPU time for a row and its link",
			Value:       ours["server-µs/row"],
			Unit:        "µs",
			Baseline:    raw["server-µs/row"],
		})
		b.Record(figure.Measurement{
			Description: "… the writer's CPU time for them",
			Value:       ours["bridge-µs/row"],
			Unit:        "µs",
			Baseline:    raw["bridge-µs/row"],
		})
	}
	return nil
}

// parseBenchMetrics parses Go benchmark output such as "1000 \t 12.5 rows/s \t …".
func parseBenchMetrics(text string) map[string]float64 {
	metrics := map[string]float64{}
	for part := range strings.SplitSeq(text, "\t") {
		value, unit, found := strings.Cut(strings.TrimSpace(part), " ")
		if v, err := strconv.ParseFloat(value, 64); found && err == nil {
			metrics[unit] = v
		}
	}
	return metrics
}
