package release

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
)

// report has one row for each target and round-trip time.
type report struct{ rows []*row }

type row struct {
	name    string
	samples []sample
}

func (r *report) add(target string, roundTripMillis int, s sample) {
	name := fmt.Sprintf("%s, %d ms", target, roundTripMillis)
	i := slices.IndexFunc(r.rows, func(r *row) bool { return r.name == name })
	if i < 0 {
		i, r.rows = len(r.rows), append(r.rows, &row{name: name})
	}
	r.rows[i].samples = append(r.rows[i].samples, s)
	slices.SortFunc(r.rows[i].samples, func(a, b sample) int {
		return cmp.Compare(a.span().Duration(), b.span().Duration())
	})
}

// median returns the release with the median time.
func (r *row) median() sample { return r.samples[len(r.samples)/2] }

// summarize returns the median and the range of a time in milliseconds.
func (r *row) summarize(milliseconds func(sample) int64) string {
	var values []float64
	for _, s := range r.samples {
		values = append(values, float64(milliseconds(s))/1000)
	}
	slices.Sort(values)
	return fmt.Sprintf("%.1f s (%.1f–%.1f)", values[len(values)/2], values[0], values[len(values)-1])
}

// span returns the time from the start of the first stage to the end of the last.
func (s sample) span() orca.Span {
	total := s.executions[0].Stages[0].Span
	for _, e := range s.executions {
		total.StartTime = min(total.StartTime, e.Stages[0].StartTime)
		total.EndTime = max(total.EndTime, e.Stages[0].EndTime)
	}
	return total
}

func (s sample) lastHealthyMillis() (at int64) {
	for _, o := range s.observations {
		at = max(at, o.healthyAt.UnixMilli())
	}
	return at
}

func (r *report) print() {
	printHeader("Target | Runs | Stage | After the last cluster is healthy | Bridge | Clouddriver | Its threads")
	for _, row := range r.rows {
		m := row.median()
		fmt.Printf("| %s | %d | %s | %s | %.0f MiB | %.0f MiB | %.0f |\n", row.name, len(row.samples),
			row.summarize(func(s sample) int64 { return s.span().Duration().Milliseconds() }),
			row.summarize(func(s sample) int64 { return s.span().EndTime - s.lastHealthyMillis() }),
			m.bridgeMiB, m.clouddriverMiB, m.clouddriverThreads)
	}
	r.printRoundTrips()
	printHeader("CPU seconds of the median run | " + processNames)
	for _, row := range r.rows {
		fmt.Print("| ", row.name)
		for _, seconds := range row.median().cpuSeconds {
			fmt.Printf(" | %.1f", seconds)
		}
		fmt.Println(" |")
	}
	for _, row := range r.rows {
		if s := row.median(); len(s.executions) == 1 {
			printHeader("Timeline: " + row.name + " | From | To")
			s.printTimeline()
		}
	}
}

// printTimeline prints Orca's tasks, and then the periods in which Deployments were changing, which are the waves.
func (s sample) printTimeline() {
	printPeriod := func(name string, from, to int64) {
		start := s.span().StartTime
		fmt.Printf("| %s | %.2f s | %.2f s |\n", name, float64(from-start)/1000, float64(to-start)/1000)
	}
	for _, task := range s.executions[0].Stages[0].Tasks {
		printPeriod("Orca: "+task.Name, task.StartTime, task.EndTime)
	}
	rest := slices.SortedFunc(slices.Values(s.observations), func(a, b observation) int {
		return a.changedAt.Compare(b.changedAt)
	})
	for len(rest) > 0 {
		n, end := 1, rest[0].healthyAt.UnixMilli()
		for ; n < len(rest) && rest[n].changedAt.UnixMilli() < end; n++ {
			end = max(end, rest[n].healthyAt.UnixMilli())
		}
		printPeriod(fmt.Sprint("Clusters replace their pods: ", n), rest[0].changedAt.UnixMilli(), end)
		rest = rest[n:]
	}
}

func printHeader(headings string) {
	fmt.Printf("\n| %s |\n%s|\n", headings, strings.Repeat("|---", strings.Count(headings, "|")+1))
}
