// Package compress is zstd for gRPC: importing it lets a process read streams that are compressed so, and write them
// with grpc.UseCompressor(compress.Name). Agents compress their inventory; docs/benchmarks.md says what that costs and
// saves.
//
// A message is compressed whole, by one of few encoders that all streams share: no stream keeps a window of its own.
//
// A message of some hundred bytes may unpack to megabytes. So it is unpacked while its receiver reads it, and gRPC
// stops at the receiver's limit; and few messages are unpacked at once, so that many that come together do not add up.
package compress

import (
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/grpc/encoding"
)

// Name is how gRPC's headers call it.
const Name = "zstd"

// window is about a batch: beyond it there is nothing to refer to, and an encoder keeps twice as much in memory.
const encoderWindowSize = 256 << 10

const (
	// largestWindow of a message that is read: a decoder keeps that much. Later agents may use more than window.
	maxDecoderWindowSize = 1 << 20
	// decoders are as many as messages are unpacked at once. It is work for processors alone, and nobody waits for
	// long.
	maxDecoders = 4
)

// gRPC's registry may be written only while the process initialises.
func init() {
	free := make(chan *decoder, maxDecoders)
	for range maxDecoders {
		free <- &decoder{pool: free}
	}
	encoding.RegisterCompressor(&compressor{
		encoder: sync.OnceValues(func() (*zstd.Encoder, error) {
			// No checksum: the transport has its own, and most frames are digests of some fifty bytes.
			return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
				zstd.WithWindowSize(encoderWindowSize),
				zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
		}),
		idleDecoders: free,
	})
}

// compressor makes its coders at first use. The encoder is safe for any number of streams; a decoder has one message at
// a time.
type compressor struct {
	encoder      func() (*zstd.Encoder, error)
	idleDecoders chan *decoder
}

func (*compressor) Name() string { return Name }

// Compress returns a writer that compresses what it was given when it is closed.
func (c *compressor) Compress(w io.Writer) (io.WriteCloser, error) {
	encoder, err := c.encoder()
	if err != nil {
		return nil, fmt.Errorf("zstd: %w", err)
	}
	return &messageWriter{buffers: bufferPool.Get().(*messageBuffers), encoder: encoder, out: w}, nil
}

// space is the memory of a message, packed and not. The next message has it again: frames come by the hundred a second,
// and each would leave several times its size to the garbage collector.
type messageBuffers struct{ plain, compressed []byte }

var bufferPool = sync.Pool{New: func() any { return new(messageBuffers) }}

// maximumKept is some batches' size. The memory of larger messages, which are rare, is not kept.
const maxPooledBytes = 1 << 20

func (s *messageBuffers) release() {
	if cap(s.plain) <= maxPooledBytes && cap(s.compressed) <= maxPooledBytes {
		s.plain, s.compressed = s.plain[:0], s.compressed[:0]
		bufferPool.Put(s)
	}
}

// packing is a message that is being compressed.
type messageWriter struct {
	buffers *messageBuffers
	encoder *zstd.Encoder
	out     io.Writer
}

// Write adds to the message.
func (p *messageWriter) Write(part []byte) (int, error) {
	p.buffers.plain = append(p.buffers.plain, part...)
	return len(part), nil
}

// Close writes the message. It is the end of it.
func (p *messageWriter) Close() error {
	p.buffers.compressed = p.encoder.EncodeAll(p.buffers.plain, p.buffers.compressed)
	_, err := p.out.Write(p.buffers.compressed)
	p.buffers.release()
	return err
}

// Decompress returns a reader that unpacks a message while it is read. It holds a decoder until it is closed, which
// gRPC does once it has read the message.
func (c *compressor) Decompress(r io.Reader) (io.Reader, error) {
	d := <-c.idleDecoders
	if err := d.reset(r); err != nil {
		_ = d.Close()
		return nil, fmt.Errorf("zstd: %w", err)
	}
	return d, nil
}

// decoder unpacks one message after the other.
type decoder struct {
	zstd *zstd.Decoder // nil before its first message
	pool chan<- *decoder
}

func (d *decoder) reset(r io.Reader) (err error) {
	if d.zstd != nil {
		return d.zstd.Reset(r)
	}
	// With one at a time it starts no goroutine. Without the last option it would unpack a small buffer whole.
	d.zstd, err = zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(maxDecoderWindowSize), zstd.WithDecodeBuffersBelow(0))
	return err
}

// Read implements io.Reader.
func (d *decoder) Read(p []byte) (int, error) { return d.zstd.Read(p) }

// Close gives the decoder to the next message.
func (d *decoder) Close() error {
	if d.zstd != nil {
		_ = d.zstd.Reset(nil) // lets go of the message; fails only for a closed decoder, and none is ever closed
	}
	d.pool <- d
	return nil
}
