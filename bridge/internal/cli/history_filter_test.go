package cli

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

func TestHistory_FiltersByExecutionApplicationAndGroup(t *testing.T) {
	t.Parallel()
	const twoDays = 48 * time.Hour
	b, d := useBridge(t, "test")
	must.NoError(t, d.Open(t).PutOperations(t.Context(), []store.Operation{
		{ID: "op-wanted", Mutation: true, Age: twoDays, Execution: "01X:deploy:1", Application: "shop", Group: "prod"},
		{ID: "op-other", Mutation: true, Execution: "01XY:deploy:1", Application: "blog"},
	}))
	for _, command := range []string{
		"operations -o wide --execution 01X",
		"operations -o wide --execution 01X:deploy:1",
		"operations -o wide --application shop",
		"operations -o json --group prod",
		"operations show op-wanted",
		"receipt export --execution 01X",
		"receipt export --since 3d --application shop",
		"receipt export --since 3d --group prod",
	} {
		out, code := runCLI(t, command)
		for _, want := range []string{"op-wanted", "01X:deploy:1", "shop", "prod"} {
			if code != 0 || !strings.Contains(out, want) || strings.Contains(out, "op-other") {
				t.Errorf("fairlead %s: exit code %d, want only op-wanted, with %q:\n%s", command, code, want, out)
			}
		}
	}
	for _, command := range []string{"receipt export --execution 01X --since 1d", "receipt export --group prod"} {
		if out, code := runCLI(t, command); code != 0 || out != "" {
			t.Errorf("fairlead %s: exit code %d, want no receipts:\n%s", command, code, out)
		}
	}
	b.Post("/fairlead.admin.v1.AdminService/SetGroup", `{"definition":"{\"name\":\"prod\",\"accounts\":[\"*\"]}"}`)
	expectOutput(t, "operations --account prod", 0, `"prod" is a group; use --group`)
}

// fakeUnfilteredHistory ignores the filters that release 0.2.0 does not have.
type fakeUnfilteredHistory struct {
	adminv1connect.UnimplementedAdminServiceHandler
}

func (fakeUnfilteredHistory) ListOperations(context.Context,
	*connect.Request[adminv1.ListOperationsRequest]) (*connect.Response[adminv1.ListOperationsResponse], error) {
	return connect.NewResponse(&adminv1.ListOperationsResponse{Operations: []*adminv1.Operation{{Id: "op-other"}}}), nil
}

func (fakeUnfilteredHistory) ListReceipts(context.Context,
	*connect.Request[adminv1.ListReceiptsRequest]) (*connect.Response[adminv1.ListReceiptsResponse], error) {
	return connect.NewResponse(&adminv1.ListReceiptsResponse{Receipts: []string{`{"id":"op-other"}`}}), nil
}

func TestHistory_FailsIfBridgeIgnoresFilter(t *testing.T) {
	t.Parallel()
	mux := http.NewServeMux()
	mux.Handle(adminv1connect.NewAdminServiceHandler(fakeUnfilteredHistory{}))
	server := httptest.NewServer(mux)
	defer server.Close()
	tokenFile := filepath.Join(t.TempDir(), "token")
	must.NoError(t, os.WriteFile(tokenFile, []byte(strings.Repeat("t", 32)), 0o600))
	setEnv(t, "FAIRLEAD_BRIDGE", server.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", tokenFile)
	for command, wantFailure := range map[string]bool{
		"operations":                        false,
		"operations --group prod":           true,
		"receipt export":                    false,
		"receipt export --execution 01X":    true,
		"receipt export --application shop": true,
		"receipt export --group prod":       true,
	} {
		out, code := runCLI(t, command)
		if (code != 0) != wantFailure || strings.Contains(out, "upgrade the bridge") != wantFailure ||
			strings.Contains(out, "op-other") == wantFailure {
			t.Errorf("fairlead %s: exit code %d, want failure: %t\n%s", command, code, wantFailure, out)
		}
	}
}
