// Command corebridge is a bridge with only the core, for the end-to-end test that the core works alone.
//
// In place of the admin API, it has a fake with the two calls that a test environment needs to start an agent. The fake
// authenticates nobody.
package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/release"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

func main() {
	file := flag.String("config", "", "path to the bridge configuration")
	flag.Parse()
	if err := run(*file); err != nil {
		slog.Error("the bridge failed", "error", err)
		os.Exit(1)
	}
}

func run(file string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	cfg, err := config.Load(file, os.LookupEnv)
	if err != nil {
		return err
	}
	c, err := core.New(cfg, release.Current().Tag(), slog.Default())
	if err != nil {
		return err
	}
	c.AddTasks(core.BeforeDatabase, fakeAdmin{c}.serve)
	return errors.Join(c.Run(ctx), c.Close())
}

type fakeAdmin struct{ core *core.Core }

func (f fakeAdmin) serve(ctx context.Context) error {
	const createToken = adminv1connect.AdminServiceCreateTokenProcedure
	mux := http.NewServeMux()
	mux.Handle(createToken, connect.NewUnaryHandlerSimple(createToken, f.createToken))
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if !f.core.IsReady() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})

	server := &http.Server{Addr: f.core.Config.Admin.Address, Handler: mux, ReadHeaderTimeout: time.Minute}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func (f fakeAdmin) createToken(ctx context.Context,
	request *adminv1.CreateTokenRequest) (*adminv1.CreateTokenResponse, error) {
	id, token, err := f.core.Trust.Tokens().CreateFromSpec(ctx, identity.TokenSpec{Patterns: request.GetAccounts()})
	if err != nil {
		return nil, err
	}
	return &adminv1.CreateTokenResponse{Id: id, Token: token, CaPin: f.core.Trust.Pin()}, nil
}
