package plugin

import (
	"context"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// builtInReport has two built-in accounts, and lists "free" and "taken" among the agents' accounts as loaded.
const builtInReport = `{"replica": "r", "host": "clouddriver-0", "loaded": ["taken", "free", "unknown"], "accounts": [
	{"name": "taken", "provider": "kubernetes", "owner": "OWNER_AGENT", "properties": {"namespaces": ["shop"]},
		"access": {"permissions": {"WRITE": ["ops"]}}},
	{"name": "returned", "provider": "kubernetes", "owner": "OWNER_BUILT_IN"}]}`

func TestReportBuiltInAccounts_ProtectsClouddriversOwnNames(t *testing.T) {
	t.Parallel()
	ctx, database := t.Context(), storetest.Migrated(t)
	registry := newFakeRegistry(newAccount("free"), newAccount("taken"), newAccount("unloaded"))
	s := newTestServer(t, filepath.Join(t.TempDir(), "secret"), registry, nil)
	request := connect.NewRequest(&clouddriverv1.ReportBuiltInAccountsRequest{})
	must.NoError(t, protojson.Unmarshal([]byte(builtInReport), request.Msg))
	isRenewed := func(digest string) bool {
		t.Helper()
		response, err := s.RenewBuiltInReport(ctx,
			connect.NewRequest(&clouddriverv1.RenewBuiltInReportRequest{Replica: "r", Digest: digest}))
		must.NoError(t, err)
		return response.Msg.GetRenewed()
	}
	if isRenewed("") {
		t.Error("a bridge without an index renewed a report")
	}
	index := builtin.New(builtin.Options{Store: database.Open(t), GroupNames: func() []string { return nil },
		OnChange: func() {}})
	must.NoError(t, index.Load(ctx))
	s.opts.BuiltIn = index

	registry.complete = false
	if _, err := s.ReportBuiltInAccounts(ctx, request); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("before the accounts are loaded: got %v", err)
	}
	registry.complete = true
	response, err := s.ReportBuiltInAccounts(ctx, request)
	must.NoError(t, err)
	if !isRenewed(response.Msg.GetDigest()) || isRenewed("other") {
		t.Error("want a renewal only for the digest of the report")
	}

	t.Run("claims only free names that are loaded", func(t *testing.T) {
		for _, a := range nextMessage(t, newAccountList(&s.opts, nil)).GetAccounts() {
			if want := a.GetName() != "free"; a.GetTentative() != want {
				t.Errorf("%s: got tentative %t, want %t", a.GetName(), a.GetTentative(), want)
			}
		}
		if !index.IsTentative(store.ReservationKey{Name: "unknown"}) {
			t.Error("a name without an account has a claim")
		}
	})
	t.Run("stores owners, permissions and settings", func(t *testing.T) {
		replicas, err := database.Open(t).BuiltInReports(ctx)
		must.NoError(t, err)
		for _, want := range []string{`{"WRITE":["ops"]}},"owner":"agent"`, `"owner":"built-in"}`} {
			if !strings.Contains(replicas[0], want) {
				t.Errorf("the report %s does not contain %s", replicas[0], want)
			}
		}
		if got, err := index.Settings(ctx, "taken"); !slices.Equal(got.GetNamespaces(), []string{"shop"}) {
			t.Errorf("got the settings %v, %v", got, err)
		}
	})
	t.Run("explains a command for a returned account", func(t *testing.T) {
		command := &clouddriverv1.ExecuteRequest{Account: "returned", Arguments: []string{"delete", "pod/a"}}
		err := s.runCommand(ctx, command, &frameWriter{err: io.EOF}).err
		if err == nil || err.Error() != returnedAccountError("returned").Error() {
			t.Errorf("got %v", err)
		}
	})
	t.Run("fails if the report is not stored", func(t *testing.T) {
		canceled, cancel := context.WithCancel(ctx)
		cancel()
		if _, err := s.ReportBuiltInAccounts(canceled, request); connect.CodeOf(err) != connect.CodeUnavailable {
			t.Errorf("got %v", err)
		}
	})
}
