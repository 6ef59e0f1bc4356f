package pipelines

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"
)

// resultTable collects the result of each case by row and column.
type resultTable struct {
	columns []string

	mu   sync.Mutex
	rows map[string]map[string]string
}

// newResultTable returns a table that is logged when the test ends.
func newResultTable(t *testing.T, columns ...string) *resultTable {
	table := &resultTable{columns: columns, rows: map[string]map[string]string{}}
	t.Cleanup(func() { t.Logf("results:\n%s", table) })
	return table
}

// record adds the result of a case when the case ends.
func (r *resultTable) record(t *testing.T, row, column string) {
	started := time.Now()
	t.Cleanup(func() {
		result := "pass"
		if t.Failed() {
			result = "FAIL"
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.rows[row] == nil {
			r.rows[row] = map[string]string{}
		}
		r.rows[row][column] = fmt.Sprintf("%s %.0fs", result, time.Since(started).Seconds())
	})
}

func (r *resultTable) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "PIPELINE\t"+strings.ToUpper(strings.Join(r.columns, "\t")))
	for _, row := range slices.Sorted(maps.Keys(r.rows)) {
		cells := []string{row}
		for _, column := range r.columns {
			cells = append(cells, cmp.Or(r.rows[row][column], "-"))
		}
		_, _ = fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	_ = w.Flush() // A strings.Builder never fails.
	return text.String()
}
