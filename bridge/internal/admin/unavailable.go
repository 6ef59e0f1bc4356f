package admin

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"

	"connectrpc.com/connect"
)

// errNotRunning omits the reason, which only the holder of the admin token may see.
var errNotRunning = errors.New("the bridge is not running; its log shows why")

// ServeUnavailable serves the admin endpoint of a sidecar whose bridge is not running, until ctx is done. The health
// endpoints report the reason, and all other requests fail with it.
func ServeUnavailable(ctx context.Context, address, tokenFile string, reason error, log *slog.Logger) error {
	token, err := readOrCreateToken(tokenFile)
	if err != nil {
		token = rand.Text() // The probes must still work, but no caller can authenticate.
	}
	s := &Server{adminToken: token, opts: Options{
		Certificate: func() (*tls.Certificate, error) { return nil, errNotRunning },
		Probes: Probes{
			IsSidecar: true,
			Ready:     func() (bool, string) { return false, errNotRunning.Error() },
			Problems:  func() []string { return []string{reason.Error()} },
		},
		Log: log,
	}}

	mux := http.NewServeMux()
	s.mountProbes(mux)
	errorWriter := connect.NewErrorWriter()
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		visibleReason := errNotRunning
		if s.canViewProblems(r) {
			visibleReason = reason
		}
		// Ignore the write error, because the client may have disconnected.
		_ = errorWriter.Write(w, r, connect.NewError(connect.CodeUnavailable, visibleReason))
	})

	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("admin.address: %w", err)
	}
	return s.serve(ctx, listener, mux)
}
