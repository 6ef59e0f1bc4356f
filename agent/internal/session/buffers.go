package session

import (
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

// batchBuffer has room for a batch (link.AgentConfig.BatchBytes) and the frame around it.
const batchBufferBytes = 320 << 10

// gRPC 1.85 has no size of buffer between 32 KiB and 1 MiB. Each batch would take and clear 1 MiB, and
// another one once it is compressed. The pool of its codec may be set only while the process initialises.
func init() {
	experimental.SetDefaultBufferPool(mem.NewTieredBufferPool(256, 4<<10, 16<<10, 32<<10, 64<<10, batchBufferBytes,
		1<<20))
}
