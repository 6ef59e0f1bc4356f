package session

import (
	"bytes"
	"crypto/tls"
	"encoding/hex"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/internal/testing/grpctest"
	"github.com/fairlead/fairlead/proto/compress"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

// precompressed is a compressor that replaces every non-empty message with its own, already compressed bytes.
type precompressed []byte

func (p precompressed) Do(w io.Writer, _ []byte) error { _, err := w.Write(p); return err }
func (precompressed) Type() string                     { return compress.Name }

func compressMessage(t *testing.T, message proto.Message) precompressed {
	t.Helper()
	plain, err := proto.Marshal(message)
	if err != nil {
		t.Fatal(err)
	}
	return compressBytes(t, plain)
}

func compressBytes(t *testing.T, plain []byte) precompressed {
	t.Helper()
	var to bytes.Buffer
	w, err := encoding.GetCompressor(compress.Name).Compress(&to)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(plain); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return to.Bytes()
}

// newAnonymousClient returns a client without credentials that sends payload in place of every message.
func newAnonymousClient(t *testing.T, s *Service, payload precompressed) agentv1.AgentServiceClient {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.WaitForHandlers(true), grpc.MaxRecvMsgSize(5<<20))
	s.Register(server)
	stopServer := grpctest.Serve(t, server, listener)
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithCompressor(payload)) //nolint:staticcheck // the one way to send what was packed before
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = conn.Close()
		stopServer()
		s.Close()
	})
	return agentv1.NewAgentServiceClient(conn)
}

func TestEnroll_RejectsCompressedRequestUnread(t *testing.T) {
	s := New(Config{Accounts: accounts.New(accounts.Options{}), Log: slog.New(slog.DiscardHandler)})
	client := newAnonymousClient(t, s, compressMessage(t, &agentv1.EnrolRequest{Csr: make([]byte, 4<<20)}))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	const times = 200
	for range times {
		if _, err := client.Enrol(t.Context(),
			&agentv1.EnrolRequest{Agent: "a"}); status.Code(err) != codes.Unimplemented {
			t.Fatalf("a request that unpacks to 4 MiB: %v", err)
		}
	}
	runtime.ReadMemStats(&after)
	if allocated := (after.TotalAlloc - before.TotalAlloc) / times; allocated > 256<<10 {
		t.Errorf("the bridge allocated %d bytes per request", allocated)
	}
}

func TestProof_LimitsDecompressedSize(t *testing.T) {
	certificate := newSelfSignedCertificate(t)
	registry, log := accounts.New(accounts.Options{}), slog.New(slog.DiscardHandler)
	s := New(Config{Accounts: registry, Log: log, InStreamAuthCertificate: func() (*tls.Certificate, error) {
		return certificate, nil
	}})
	long := &linkv1.SessionUp{Frame: &linkv1.SessionUp_Proof{Proof: &linkv1.Proof{Signature: make([]byte, 4<<20)}}}
	client := newAnonymousClient(t, s, compressMessage(t, long))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	const times = 100
	var wg sync.WaitGroup
	for range times {
		wg.Go(func() {
			if err := sendProof(t, client); status.Code(err) != codes.InvalidArgument ||
				!strings.Contains(err.Error(), "exceeds the limit") {
				t.Errorf("a proof that unpacks to 4 MiB: %v", err)
			}
		})
	}
	wg.Wait()
	runtime.ReadMemStats(&after)
	// Each concurrent call has its own decoder of about 600 KiB.
	if allocated := (after.TotalAlloc - before.TotalAlloc) / times; allocated > 1<<20 {
		t.Errorf("the bridge allocated %d bytes per request", allocated)
	}
}

// sendProof requests a challenge, responds with the client's payload, and returns the stream's error.
func sendProof(t *testing.T, client agentv1.AgentServiceClient) error {
	nonce := hex.EncodeToString(proof.NewNonce())
	stream, err := client.Session(metadata.AppendToOutgoingContext(t.Context(), proof.NonceMetadata, nonce))
	if err != nil {
		return err
	}
	err = stream.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{Number: 1}}})
	for err == nil {
		_, err = stream.Recv()
	}
	return err
}

func TestProof_ExplainsMalformedFrame(t *testing.T) {
	certificate := newSelfSignedCertificate(t)
	registry, log := accounts.New(accounts.Options{}), slog.New(slog.DiscardHandler)
	s := New(Config{Accounts: registry, Log: log, InStreamAuthCertificate: func() (*tls.Certificate, error) {
		return certificate, nil
	}})
	for want, payload := range map[string]precompressed{
		"exceeds the limit":                 make(precompressed, maxUnauthenticatedBytes+1),
		"identity proof: cannot decompress": precompressed("no zstd"),
		"did not answer it":                 compressMessage(t, &linkv1.SessionUp{}),
		"cannot read the identity proof:":   compressBytes(t, []byte{0xff}),
	} {
		if err := sendProof(t, newAnonymousClient(t, s, payload)); status.Code(err) != codes.InvalidArgument ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want: %s", err, want)
		}
	}
}
