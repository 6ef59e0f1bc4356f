package node

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// cause returns the reason of a failure, without what differs between runs: names, images and timing.
func (c *testCase) cause(v verdict) string {
	lines := strings.Split(v.message, "\n")
	i := slices.IndexFunc(lines, regexp.MustCompile(c.Reason).MatchString)
	if i < 0 && strings.Contains(v.message, "timed out") {
		return "stage timeout"
	}
	line := strings.Join(lines, " ")
	if i >= 0 && c.Reason != "" {
		line = lines[i]
	}
	line = regexp.MustCompile(`^.*`+c.id+`[-\w]*['"]?( and \d+ more)?[:,] `).ReplaceAllString(line, "")
	line, _, _ = strings.Cut(line, "; not resolved within")
	return strings.NewReplacer(c.image, "IMAGE", c.id, "NAME").Replace(line)
}

// report collects the results of TestOrca by workload and target.
type report struct {
	mu   sync.Mutex
	rows map[[2]string]*reportRow
}

type reportRow struct {
	green   int
	changed []int
	seconds []float64
	causes  map[string]int
}

func (r *report) add(run stageRun, v verdict, cause string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rows == nil {
		r.rows = map[[2]string]*reportRow{}
	}
	key := [2]string{run.Name, run.target}
	if r.rows[key] == nil {
		r.rows[key] = &reportRow{causes: map[string]int{}}
	}
	row := r.rows[key]
	row.changed, row.seconds = append(row.changed, len(v.changed)), append(row.seconds, v.duration.Seconds())
	if v.green {
		row.green++
	} else {
		row.causes[cause]++
	}
}

func (r *report) markdown(workloads []workload) string {
	lines := []string{
		"| Workload | Target | Green | Members left changed | Reason | Median seconds |", "|---|---|---|---|---|---|",
	}
	for _, w := range workloads {
		for _, target := range []string{builtInTarget, agentTarget, groupTarget} {
			if row := r.rows[[2]string{w.Name, target}]; row != nil {
				lines = append(lines, fmt.Sprintf("| %s | %s | %s |", w.Name, target, row))
			}
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

func (r *reportRow) String() string {
	changed := fmt.Sprint(slices.Min(r.changed))
	if most := slices.Max(r.changed); most > slices.Min(r.changed) {
		changed += fmt.Sprint(" to ", most)
	}
	var causes []string
	for _, cause := range slices.Sorted(maps.Keys(r.causes)) {
		causes = append(causes, fmt.Sprintf("%s (%d)", cause, r.causes[cause]))
	}
	seconds, n := slices.Sorted(slices.Values(r.seconds)), len(r.seconds)
	return fmt.Sprintf("%d of %d | %s | %s | %.0f", r.green, n, changed, strings.Join(causes, "; "),
		(seconds[(n-1)/2]+seconds[n/2])/2)
}
