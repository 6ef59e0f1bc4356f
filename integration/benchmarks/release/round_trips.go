package release

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

// historyDelay is well above the time for which a bridge collects history rows before it writes them.
const historyDelay = 2 * time.Second

// operation is a row of the operation history. Its times are in milliseconds.
type operation struct{ start, duration int64 }

func (o operation) midpoint() int64 { return o.start + o.duration/2 }

// readOperations returns the operations of a pipeline in the first cluster.
func (b *bench) readOperations(ctx context.Context, execution string) ([]operation, error) {
	if err := backoff.Sleep(ctx, historyDelay); err != nil {
		return nil, err
	}
	db, err := sql.Open("mysql", b.env.MySQL.DSN)
	if err != nil {
		return nil, err
	}
	defer db.Close()

	rows, err := db.QueryContext(ctx,
		"SELECT started, duration_ms FROM fairlead_operation WHERE account = ? AND execution LIKE ?",
		agentAccount(0), execution+":%")
	if err != nil {
		return nil, fmt.Errorf("cannot read the operation history: %w", err)
	}
	defer rows.Close()

	var operations []operation
	for rows.Next() {
		var o operation
		if err := rows.Scan(&o.start, &o.duration); err != nil {
			return nil, err
		}
		operations = append(operations, o)
	}
	return operations, rows.Err()
}

// countSerialRoundTrips returns the length of the longest chain of operations that do not overlap. The history's start
// times are late by the latency of their inserts, so an overlap of less than half an operation does not count.
func countSerialRoundTrips(operations []operation) int {
	sorted := slices.SortedFunc(slices.Values(operations), func(a, b operation) int {
		return cmp.Compare(a.midpoint(), b.midpoint())
	})

	count := 0
	var previous operation
	for _, o := range sorted {
		if o.start >= previous.midpoint() {
			count++
			previous = o
		}
	}
	return count
}

// printRoundTrips prints the counts of each run that has them.
func (r *report) printRoundTrips() {
	printHeader("In the first cluster, for each run | Operations | Serial round trips")
	for _, row := range r.rows {
		if len(row.median().operations) == 0 {
			continue
		}
		var total, serial numbers
		for _, s := range row.samples {
			total = append(total, len(s.operations))
			serial = append(serial, countSerialRoundTrips(s.operations))
		}
		fmt.Printf("| %s | %s | %s |\n", row.name, &total, &serial)
	}
}
