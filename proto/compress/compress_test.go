package compress_test

import (
	"bytes"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/klauspost/compress/zstd"
	"go.uber.org/goleak"
	"google.golang.org/grpc/encoding"

	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/proto/compress"
	"github.com/fairlead/fairlead/proto/link"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func compressMessage(t testing.TB, message []byte) []byte {
	t.Helper()
	var compressed bytes.Buffer
	w, err := encoding.GetCompressor(compress.Name).Compress(&compressed)
	if err != nil {
		t.Fatal(err)
	}
	for part := range bytes.SplitSeq(message, []byte("\n")) {
		if _, err := w.Write(part); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return compressed.Bytes()
}

func decompressMessage(compressed []byte) ([]byte, error) {
	r, err := encoding.GetCompressor(compress.Name).Decompress(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.(io.Closer).Close() }()
	return io.ReadAll(io.LimitReader(r, link.MaxFrameBytes+1))
}

// newZstdBomb returns a message that decompresses to size zero bytes. It uses the same window size as agents.
func newZstdBomb(t testing.TB, size int) []byte {
	t.Helper()
	w, err := zstd.NewWriter(nil, zstd.WithWindowSize(256<<10))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = w.Close() }()
	return w.EncodeAll(make([]byte, size), nil)
}

func TestCompressor_RoundTripsConcurrently(t *testing.T) {
	noise := make([]byte, 2<<20)
	r := seed.Rand(t)
	for i := range noise {
		noise[i] = byte(r.IntN(250)) + 11 // avoid newlines, at which compressMessage splits
	}
	var wg sync.WaitGroup
	for _, size := range []int{0, 1, 100, 4 << 10, 300 << 10, 2 << 20} {
		for _, message := range [][]byte{noise[:size], bytes.Repeat([]byte("x"), size)} {
			wg.Go(func() {
				got, err := decompressMessage(compressMessage(t, message))
				if err != nil || !bytes.Equal(got, message) {
					t.Errorf("%d bytes came back as %d: %v", len(message), len(got), err)
				}
			})
		}
	}
	wg.Wait()
}

func TestDecompress_AllocatesOnlyWhatIsRead(t *testing.T) {
	compressed := newZstdBomb(t, link.MaxFrameBytes)
	read := func() {
		r, err := encoding.GetCompressor(compress.Name).Decompress(bytes.NewReader(compressed))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = r.(io.Closer).Close() }()
		if n, err := io.CopyN(io.Discard, r, 64<<10); err != nil {
			t.Fatalf("%d bytes, then %v", n, err)
		}
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	const times = 4
	for range times {
		read()
	}
	runtime.ReadMemStats(&after)
	if allocated := (after.TotalAlloc - before.TotalAlloc) / times; allocated > 1<<20 {
		t.Errorf("%d bytes for each message of which 64 KiB were read", allocated)
	}
}

func TestDecompress_LimitsConcurrency(t *testing.T) {
	compressed := newZstdBomb(t, 1<<20)
	var open, peak atomic.Int64
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			r, err := encoding.GetCompressor(compress.Name).Decompress(bytes.NewReader(compressed))
			if err != nil {
				t.Error(err)
				return
			}
			for now := open.Add(1); now > peak.Load(); {
				peak.Store(now)
			}
			runtime.Gosched() // let other goroutines try to acquire a decoder
			if n, err := io.Copy(io.Discard, r); n != 1<<20 || err != nil {
				t.Errorf("%d bytes, then %v", n, err)
			}
			open.Add(-1)
			_ = r.(io.Closer).Close()
		})
	}
	wg.Wait()
	if peak.Load() > 4 {
		t.Errorf("%d messages were unpacked at once", peak.Load())
	}
}

func TestDecompress_RejectsLargeWindow(t *testing.T) {
	w, err := zstd.NewWriter(nil, zstd.WithWindowSize(8<<20))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = w.Close() }()
	if got, err := decompressMessage(w.EncodeAll(make([]byte, 9<<20), nil)); err == nil {
		t.Errorf("it became %d bytes", len(got))
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(compressMessage(f, []byte("a message")))
	f.Add([]byte("\x28\xb5\x2f\xfd"))
	f.Fuzz(func(t *testing.T, compressed []byte) {
		if got, err := decompressMessage(compressed); err == nil {
			roundTripped, err := decompressMessage(compressMessage(t, bytes.ReplaceAll(got, []byte("\n"), nil)))
			if err != nil || !bytes.Equal(roundTripped, bytes.ReplaceAll(got, []byte("\n"), nil)) {
				t.Errorf("%d bytes do not come back: %v", len(got), err)
			}
		}
	})
}
