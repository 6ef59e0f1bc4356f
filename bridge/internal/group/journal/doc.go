// Package journal stores rollouts, rollbacks and previous states, so that any bridge can resume, order or stop them.
//   - A row has one owner at a time, and only that owner's Lease writes its progress.
//   - Released bridges read the same rows, so JSON names and encryption contexts never change. A field of a stored type
//     that exists only in memory has the tag json:"-".
//
// The object keys of a direct operation are a column of its row instead of another table, so that bridges of every
// release prune them.
package journal
