package agent_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/encoding"

	"github.com/fairlead/fairlead/proto/compress"
)

// recordingProxy is a TCP proxy between an agent and its bridge that records every byte that the agent sends.
type recordingProxy struct {
	listener net.Listener
	target   string

	mu    sync.Mutex
	sent  [][]byte // One entry for each connection.
	conns []net.Conn
	wg    sync.WaitGroup
}

func startRecordingProxy(t *testing.T, target string) *recordingProxy {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &recordingProxy{listener: listener, target: target}
	r.wg.Go(r.serve)
	t.Cleanup(func() {
		_ = listener.Close()
		r.mu.Lock()
		for _, c := range r.conns {
			_ = c.Close()
		}
		r.mu.Unlock()
		r.wg.Wait()
	})
	return r
}

func (r *recordingProxy) serve() {
	for {
		agentConn, err := r.listener.Accept()
		if err != nil {
			return
		}
		bridgeConn, err := (&net.Dialer{}).DialContext(context.Background(), "tcp", r.target)
		if err != nil {
			_ = agentConn.Close()
			continue
		}
		r.mu.Lock()
		n := len(r.sent)
		r.sent = append(r.sent, nil)
		r.conns = append(r.conns, agentConn, bridgeConn)
		r.mu.Unlock()
		r.wg.Go(func() { _, _ = io.Copy(agentConn, bridgeConn); _ = agentConn.Close() })
		r.wg.Go(func() {
			defer func() { _ = bridgeConn.Close() }()
			buffer := make([]byte, 64<<10)
			for {
				count, err := agentConn.Read(buffer)
				r.mu.Lock()
				r.sent[n] = append(r.sent[n], buffer[:count]...)
				r.mu.Unlock()
				if err != nil {
					return
				}
				if _, err := bridgeConn.Write(buffer[:count]); err != nil {
					return
				}
			}
		})
	}
}

// decodedTraffic returns everything that the agent sent: the raw bytes, the decoded headers and the decompressed
// messages.
func (r *recordingProxy) decodedTraffic(t *testing.T) []byte {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	var all bytes.Buffer
	for _, sent := range r.sent {
		all.Write(sent)
		rest, found := bytes.CutPrefix(sent, []byte(http2.ClientPreface))
		if !found {
			t.Fatal("the traffic is not HTTP/2")
		}
		framer := http2.NewFramer(io.Discard, bytes.NewReader(rest))
		framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		streams := map[uint32][]byte{}
		for {
			frame, err := framer.ReadFrame()
			if err != nil {
				break // The last frame may be truncated.
			}
			switch f := frame.(type) {
			case *http2.DataFrame:
				streams[f.StreamID] = append(streams[f.StreamID], f.Data()...)
			case *http2.MetaHeadersFrame:
				for _, h := range f.Fields {
					fmt.Fprintln(&all, h.Name, h.Value)
				}
			}
		}
		for _, messages := range streams {
			for len(messages) >= 5 {
				length := int(binary.BigEndian.Uint32(messages[1:5]))
				if len(messages) < 5+length {
					break
				}
				all.Write(decompress(t, messages[0] == 1, messages[5:5+length]))
				all.WriteByte('\n')
				messages = messages[5+length:]
			}
		}
	}
	return all.Bytes()
}

func decompress(t *testing.T, compressed bool, message []byte) []byte {
	t.Helper()
	if !compressed {
		return message
	}
	r, err := encoding.GetCompressor(compress.Name).Decompress(bytes.NewReader(message))
	if err != nil {
		t.Fatal("a message is compressed by something that this test cannot undo: ", err)
	}
	defer func() { _ = r.(io.Closer).Close() }()
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
