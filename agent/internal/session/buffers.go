package session

import (
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

// batchBufferBytes is large enough for a batch (link.AgentConfig.BatchBytes) and its frame.
const batchBufferBytes = 320 << 10

// gRPC 1.85 has no buffer size between 32 KiB and 1 MiB, so each batch would allocate and clear 1 MiB, and another 1
// MiB after compression. The codec's buffer pool can be set only during initialization.
func init() {
	experimental.SetDefaultBufferPool(mem.NewTieredBufferPool(256, 4<<10, 16<<10, 32<<10, 64<<10, batchBufferBytes,
		1<<20))
}
