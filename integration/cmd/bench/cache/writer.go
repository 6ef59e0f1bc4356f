package cache

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/integration/figure"
)

// writerBenchPattern selects the Go benchmarks of the bridge's writer: new and changed rows, written by four workers
// and as raw upserts on four connections.
const writerBenchPattern = "^BenchmarkCommit$/^(new|changed)$/^(workers|raw)=4$"

// measureWriter measures the bridge's writer in isolation. The writer is internal to the bridge, so measureWriter runs
// its package's Go benchmark. The working directory must be the repository root.
func measureWriter(ctx context.Context, b *bench) error {
	command := exec.CommandContext(ctx, "go", "test", "-run", "^$", "-bench", writerBenchPattern,
		"-benchtime", strconv.Itoa(b.writerRows)+"x", "./bridge/internal/cache")
	var output bytes.Buffer
	command.Stdout, command.Stderr = &output, &output
	if err := command.Run(); err != nil {
		return fmt.Errorf("%w\n%s", err, output.String())
	}
	measured := map[string]map[string]float64{}
	for text := range strings.Lines(output.String()) {
		name, rest, found := strings.Cut(text, "\t")
		if parts := strings.Split(name, "/"); found && len(parts) == 3 {
			method, _, _ := strings.Cut(parts[2], "=")
			measured[parts[1]+" "+method] = parseBenchMetrics(rest)
		}
	}
	for _, kind := range []string{"new", "changed"} {
		ours, raw := measured[kind+" workers"], measured[kind+" raw"]
		if ours["rows/s"] == 0 || raw["rows/s"] == 0 {
			return fmt.Errorf("the benchmark has no rates of %s rows:\n%s", kind, output.String())
		}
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
			Description: "… the database's processor time for a row and its link",
			Value:       ours["server-µs/row"],
			Unit:        "µs",
			Baseline:    raw["server-µs/row"],
		})
		b.Record(figure.Measurement{
			Description: "… the writer's processor time for them",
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
