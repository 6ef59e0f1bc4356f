package operationsapi_test

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/operationsapi"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeTokenStore is a store with one operator token.
type fakeTokenStore struct{ identity.TokenStore }

func (fakeTokenStore) TokenByHash(_ context.Context, hash [32]byte) (store.Token, bool, error) {
	return store.Token{ID: "ada", Hash: hash, Role: string(identity.RoleOperator)}, true, nil
}

func (fakeTokenStore) RevokeToken(context.Context, string) (bool, error) { return true, nil }

func (fakeTokenStore) ApplyChanges(_ context.Context, _ *store.ChangeCursor, apply func(store.Changes) error) error {
	return apply(store.Changes{All: true})
}

// ChangedTokens returns no tokens. A missing row also counts as a revocation.
func (fakeTokenStore) ChangedTokens(context.Context, store.Changes) ([]store.Token, error) {
	return nil, nil
}

func (fakeTokenStore) ChangedTokenKeys(context.Context, store.Changes) ([]store.TokenKey, error) {
	return nil, nil
}

// blockingRunner closes itself when Run starts, and then blocks until the context is done.
type blockingRunner chan struct{}

func (e blockingRunner) Run(ctx context.Context, _ string, _ *linkv1.Operation, _ call.Options,
	_ io.Writer) (*linkv1.Outcome, error) {
	close(e)
	<-ctx.Done()
	return nil, ctx.Err()
}

type noGroups struct{}

func (noGroups) AuthorizeCommand(context.Context, string) (bool, error) { return false, nil }

type discardAuditStore struct{ admin.AuditStore }

func (discardAuditStore) AddAuditEntry(context.Context, store.AuditEntry) error { return nil }

// procedures implements only the operation procedures. The test calls no others.
type procedures struct {
	*operationsapi.OperationsHandler
	unimplementedProcedures
}

type unimplementedProcedures struct {
	adminv1connect.UnimplementedAdminServiceHandler
}

func TestExecute_CanceledWhenTokenIsRevoked(t *testing.T) {
	log, runner := slog.New(slog.DiscardHandler), make(blockingRunner)
	tokens := identity.NewTokenManager(fakeTokenStore{}, log)
	audit := admin.NewAuditor(discardAuditStore{}, "bridge-0", log)
	service := procedures{OperationsHandler: &operationsapi.OperationsHandler{
		Accounts: accounts.New(accounts.Options{Log: log}),
		Groups:   noGroups{},
		Runner:   runner,
		Audit:    audit,
		Log:      log,
	}}
	s, err := admin.New(admin.Options{
		TokenFile: filepath.Join(t.TempDir(), "token"),
		Tokens:    tokens,
		Audit:     audit,
		Log:       log,
		NewConnectHandler: func(options ...connect.HandlerOption) (string, http.Handler) {
			return adminv1connect.NewAdminServiceHandler(service, options...)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	client := adminv1connect.NewAdminServiceClient(server.Client(), server.URL)
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: "prod", Arguments: []string{"-o", "json", "get",
		"pod", "x"}, TimeoutMs: 86_400_000})
	request.Header().Set("Authorization", "Bearer fla_ada")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func() {
		<-runner
		if err := tokens.Revoke(ctx, "ada"); err != nil {
			t.Error(err)
		}
	}()
	stream, err := client.Execute(ctx, request)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	stderr, exit := "", int32(-1)
	for stream.Receive() {
		stderr += string(stream.Msg().GetStderr())
		if _, ok := stream.Msg().GetFrame().(*adminv1.ExecuteResponse_ExitCode); ok {
			exit = stream.Msg().GetExitCode()
		}
	}
	if stream.Err() != nil || exit != 1 || !strings.Contains(stderr, "token ada was revoked or has expired") {
		t.Errorf("exit code %d, %q, %v", exit, stderr, stream.Err())
	}
}
