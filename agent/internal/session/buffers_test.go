package session

import (
	"strings"
	"testing"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestBufferPool_FitsBatchSize(t *testing.T) {
	for what, size := range map[string]int{"a batch": 256 << 10, "a compressed batch": 40 << 10} {
		data, err := encoding.GetCodecV2(proto.Name).Marshal(&linkv1.InventoryUp{Account: strings.Repeat("x", size)})
		if err != nil {
			t.Fatal(err)
		}
		if capacity := cap(data[0].ReadOnlyData()); capacity > 2*size {
			t.Errorf("%s: %d bytes take %d", what, size, capacity)
		}
		data.Free()
	}
}
