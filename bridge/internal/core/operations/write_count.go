package operations

import (
	"hash/crc32"
	"sync/atomic"
)

// writeCounters counts the starts and ends of mutations in constant memory. Accounts can share a counter, which only
// makes a write to one of them look like a write to both.
type writeCounters [1 << 14]atomic.Uint32

func (c *writeCounters) forAccount(account string) *atomic.Uint32 {
	return &c[crc32.ChecksumIEEE([]byte(account))%uint32(len(c))]
}

// WriteCount returns a number that changes before this bridge sends or relays a mutation of an account, and again
// before the mutation's caller gets the outcome.
func (r *Router) WriteCount(account string) uint32 { return r.writes.forAccount(account).Load() }
