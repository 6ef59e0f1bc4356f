package admin

import (
	"errors"
	"fmt"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/english"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// addResult completes the audit log entry with the IDs that only the response has.
func (d *AccessDecision) addResult(request connect.AnyRequest, response any) {
	switch m := response.(type) {
	case *adminv1.CreateTokenResponse:
		d.Detail = "id=" + m.GetId() + " " + d.Detail
	case *adminv1.IssuePluginCertificateResponse:
		d.Target = m.GetId()
	case *adminv1.RollBackRolloutResponse:
		if rollback, ok := request.Any().(*adminv1.RollBackRolloutRequest); ok && rollback.GetId() == "" {
			rollback = proto.CloneOf(rollback)
			rollback.Id = m.GetRollout().GetId()
			d.setAuditFields(request.Spec().Procedure, rollback)
		}
	}
}

// resultError returns the failure that the response of a successful call reports, or nil if the change is complete.
func (d *AccessDecision) resultError(response any) error {
	switch m := response.(type) {
	case *adminv1.PutDynamicAccountsResponse:
		return joinResultErrors(m.GetResults())
	case *adminv1.ChangeDynamicAccountsResponse:
		return joinResultErrors(m.GetResults())
	case *adminv1.ApplyMigrationResponse:
		return joinMigrationErrors(m.GetResults())
	case *adminv1.RollbackMigrationResponse:
		return joinMigrationErrors(m.GetResults())
	case *adminv1.SyncGroupResponse:
		if !d.dryRun {
			return syncError(m)
		}
	case *adminv1.RollBackRolloutResponse:
		if report := m.GetRollout().GetRollback(); !d.dryRun && !d.noWait && report.GetState() == "incomplete" {
			return errors.New(report.GetSummary())
		}
	case *adminv1.UpgradeAgentResponse:
		if m.GetAgent().GetReasonCode() != "" {
			return errors.New(m.GetAgent().GetMessage())
		}
	}
	return nil
}

// joinResultErrors returns an error that lists the accounts that were not stored, or nil if all were stored.
func joinResultErrors(results []*adminv1.DynamicResult) error {
	var problems []error
	for _, r := range results {
		if r.GetReason() != "" {
			problems = append(problems, fmt.Errorf("%s: %s: %s", r.GetName(), r.GetCode(), r.GetReason()))
		}
	}
	return errors.Join(problems...)
}

// joinMigrationErrors returns an error that lists the accounts that were not moved, or nil if all were moved.
func joinMigrationErrors(results []*adminv1.MigrationResult) error {
	var problems []error
	for _, r := range results {
		if !r.GetDone() {
			problems = append(problems, fmt.Errorf("%s: %s", r.GetAccount(), r.GetReason()))
		}
	}
	return errors.Join(problems...)
}

// syncError returns an error if a sync failed or left members out of sync. It omits the clusters' messages, which can
// quote a manifest.
func syncError(r *adminv1.SyncGroupResponse) error {
	if r.GetError() != "" {
		return errors.New("failed: " + r.GetErrorCode())
	}
	var names []string
	hasProblem := func(l *adminv1.SyncGroupResponse_Lacking) bool { return l.GetProblem() != "" }
	for _, a := range r.GetAccounts() {
		if slices.ContainsFunc(a.GetLacked(), hasProblem) {
			names = append(names, a.GetName())
		}
	}
	if len(names) == 0 {
		return nil
	}
	return errors.New("incomplete: " + english.List(names, 5))
}
