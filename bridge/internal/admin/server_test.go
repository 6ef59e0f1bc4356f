package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/httplimits/httplimitstest"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

func newUnimplementedHandler(options ...connect.HandlerOption) (string, http.Handler) {
	return adminv1connect.NewAdminServiceHandler(adminv1connect.UnimplementedAdminServiceHandler{}, options...)
}

func TestServer_RespondsAndClosesOnIncompleteBody(t *testing.T) {
	s := &Server{opts: Options{Log: slog.New(slog.DiscardHandler),
		NewConnectHandler: newUnimplementedHandler}}
	httplimitstest.CheckPartialRequest(t, "403", func(ctx context.Context, listener net.Listener) error {
		return s.serve(ctx, listener, s.Handler())
	})
}
