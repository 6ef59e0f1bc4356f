package admin

import (
	"context"
	"log/slog"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// lastEntryStore is a fake that keeps the last audit entry.
type lastEntryStore struct {
	AuditStore

	entry store.AuditEntry
}

func (s *lastEntryStore) AddAuditEntry(_ context.Context, entry store.AuditEntry) error {
	s.entry = entry
	return nil
}

// procedureRequest is a request that has arrived for a procedure.
type procedureRequest struct {
	connect.AnyRequest

	name string
}

func (r procedureRequest) Spec() connect.Spec {
	return connect.Spec{Procedure: "/fairlead.admin.v1.AdminService/" + r.name}
}

// auditCall returns the audit entry of an operator's call.
func auditCall[Request, Response any](t *testing.T, name string, in *Request, out *Response) store.AuditEntry {
	t.Helper()
	var entries lastEntryStore
	var operator Caller
	operator.Role = "operator"
	call := authzInterceptor{NewAuditor(&entries, "bridge", slog.New(slog.DiscardHandler))}.WrapUnary(
		func(context.Context, connect.AnyRequest) (connect.AnyResponse, error) {
			return connect.NewResponse(out), nil
		})
	_, err := call(WithCaller(t.Context(), operator), procedureRequest{connect.NewRequest(in), name})
	must.NoError(t, err)
	return entries.entry
}

func TestAudit_RecordsFailuresThatAResponseReports(t *testing.T) {
	expect := func(want string, entry store.AuditEntry) {
		t.Helper()
		if entry.Outcome != want {
			t.Errorf("%s has the outcome %q, want %q", entry.Action, entry.Outcome, want)
		}
	}
	dynamic := []*adminv1.DynamicResult{{Name: "a", Code: "created"}, {Name: "b", Code: "invalid", Reason: "no zone"}}
	expect("ok", auditCall(t, "PutDynamicAccounts", &adminv1.PutDynamicAccountsRequest{},
		&adminv1.PutDynamicAccountsResponse{Results: dynamic[:1]}))
	expect("b: invalid: no zone", auditCall(t, "PutDynamicAccounts", &adminv1.PutDynamicAccountsRequest{},
		&adminv1.PutDynamicAccountsResponse{Results: dynamic}))
	expect("b: invalid: no zone", auditCall(t, "ChangeDynamicAccounts", &adminv1.ChangeDynamicAccountsRequest{},
		&adminv1.ChangeDynamicAccountsResponse{Results: dynamic}))

	migrated := []*adminv1.MigrationResult{{Account: "a", Done: true, Reason: "a note"}, {Account: "b", Reason: "busy"}}
	expect("b: busy", auditCall(t, "ApplyMigration", &adminv1.ApplyMigrationRequest{},
		&adminv1.ApplyMigrationResponse{Results: migrated}))
	expect("b: busy", auditCall(t, "RollbackMigration", &adminv1.RollbackMigrationRequest{},
		&adminv1.RollbackMigrationResponse{Results: migrated}))

	synced := &adminv1.SyncGroupResponse{Accounts: []*adminv1.SyncGroupResponse_Account{
		{Name: "a", Lacked: []*adminv1.SyncGroupResponse_Lacking{{Missing: true}}},
		{Name: "b", Lacked: []*adminv1.SyncGroupResponse_Lacking{{Problem: "edited manually"}}},
	}}
	expect("incomplete: b", auditCall(t, "SyncGroup", &adminv1.SyncGroupRequest{}, synced))
	expect("ok", auditCall(t, "SyncGroup", &adminv1.SyncGroupRequest{DryRun: true}, synced))
	expect("failed: MembersFailed", auditCall(t, "SyncGroup", &adminv1.SyncGroupRequest{},
		&adminv1.SyncGroupResponse{Error: "invalid value s3cret", ErrorCode: "MembersFailed"}))
}

func TestAudit_NamesTheRolloutThatTheBridgeSelected(t *testing.T) {
	entry := auditCall(t, "RollBackRollout", &adminv1.RollBackRolloutRequest{},
		&adminv1.RollBackRolloutResponse{Rollout: &adminv1.Rollout{Id: "r1"}})
	if entry.RolloutID != "r1" || entry.Detail != "rollout=r1 dryRun=false allowPartial=false" {
		t.Errorf("got %+v", entry)
	}
}
