package plugin

import (
	"io"
	"log/slog"
	"net/http"

	"connectrpc.com/connect"
)

// NewUnavailableHandler returns the plugin endpoint of a sidecar whose bridge is not running. It authenticates the
// plugin, and fails each call with the reason. The code tells the plugin that nothing was started.
func NewUnavailableHandler(address, secretFile string, reason error, log *slog.Logger) (http.Handler, error) {
	s, err := New(Options{Address: address, SecretFile: secretFile, Log: log})
	if err != nil {
		return nil, err
	}
	errorWriter := connect.NewErrorWriter()
	return s.requirePluginCaller(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The plugin reports an unknown outcome if a connection closes while it sends a request. Therefore, read the
		// whole request, and leave no idle connection to close when the bridge restarts.
		_, _ = io.Copy(io.Discard, io.LimitReader(r.Body, maxRequestBytes))
		w.Header().Set("Connection", "close")
		_ = errorWriter.Write(w, r, connect.NewError(connect.CodeUnavailable, reason))
	})), nil
}
