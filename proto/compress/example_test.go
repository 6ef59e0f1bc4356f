package compress_test

import (
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"

	"github.com/fairlead/fairlead/proto/compress"
)

// Importing the package is enough to read compressed streams. To write one, pass the compressor's name as a call
// option.
func Example() {
	option := grpc.UseCompressor(compress.Name) // client.Inventory(ctx, option)
	_ = option
	fmt.Println(compress.Name, encoding.GetCompressor(compress.Name) != nil)
	// Output: zstd true
}
