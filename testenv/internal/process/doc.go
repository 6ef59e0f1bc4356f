// Package process starts the programs of a test environment, records which processes it started, and stops exactly
// those.
//
// The records are stored in a directory (a Table), one file per process, so that another program can later query,
// restart or stop the processes.
//
// Invariants:
//   - A process is identified by its PID, its start time and the machine's boot ID, so a reused PID is never signaled.
//   - Every process and its descendants carry the table's mark in their environment. StopAll therefore finds them all,
//     even if the parent was killed before it could write a record.
//   - The package starts no goroutines. Children are reaped when their status is queried.
//
// The package reads /proc and works only on Linux.
package process
