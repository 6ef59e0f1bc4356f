package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/permission"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const maxReplicaBytes = 64

// ReportBuiltInAccounts records the accounts that a Clouddriver replica defines itself.
func (s *Server) ReportBuiltInAccounts(ctx context.Context,
	r *connect.Request[clouddriverv1.ReportBuiltInAccountsRequest]) (
	*connect.Response[clouddriverv1.ReportBuiltInAccountsResponse], error) {
	if n := len(r.Msg.GetReplica()); n == 0 || n > maxReplicaBytes {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("replica: must have 1 to %d bytes, got %d", maxReplicaBytes, n))
	}
	all, complete := s.opts.Accounts.List()
	if !complete || s.opts.BuiltIn == nil {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("the bridge has not loaded all accounts yet"))
	}
	var loaded []store.ReservationKey
	names := slices.Sorted(slices.Values(r.Msg.GetLoaded()))
	for _, a := range all {
		if _, found := slices.BinarySearch(names, a.Declaration.GetName()); found {
			loaded = append(loaded, store.ReservationKey{Name: a.Declaration.GetName(), IsGroup: a.IsGroup})
		}
	}
	digest, err := s.opts.BuiltIn.Record(ctx, r.Msg.GetReplica(), s.toBuiltInReport(r.Msg), loaded)
	response := &clouddriverv1.ReportBuiltInAccountsResponse{Digest: digest, Returning: s.returningNames()}
	return ResponseOrUnavailable(response, err)
}

// RenewBuiltInReport records that the last report of a Clouddriver replica is still true.
func (s *Server) RenewBuiltInReport(ctx context.Context, r *connect.Request[clouddriverv1.RenewBuiltInReportRequest],
) (*connect.Response[clouddriverv1.RenewBuiltInReportResponse], error) {
	if s.opts.BuiltIn == nil {
		return connect.NewResponse(&clouddriverv1.RenewBuiltInReportResponse{}), nil
	}
	renewed, err := s.opts.BuiltIn.Renew(ctx, r.Msg.GetReplica(), r.Msg.GetDigest())
	response := &clouddriverv1.RenewBuiltInReportResponse{Renewed: renewed, Returning: s.returningNames()}
	return ResponseOrUnavailable(response, err)
}

func (s *Server) returningNames() []string {
	if s.opts.Returning == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(s.opts.Returning()))
}

func toPollStatuses(polls *clouddriverv1.Polls) map[string]builtin.PollStatus {
	if polls == nil {
		return nil
	}
	statuses := map[string]builtin.PollStatus{}
	for agent, result := range polls.GetResults() {
		switch result {
		case clouddriverv1.Polls_RESULT_SUCCEEDED:
			statuses[agent] = builtin.PollSucceeded
		case clouddriverv1.Polls_RESULT_FAILED:
			statuses[agent] = builtin.PollFailed
		default:
			statuses[agent] = builtin.PollPending
		}
	}
	return statuses
}

func (s *Server) toBuiltInReport(m *clouddriverv1.ReportBuiltInAccountsRequest) builtin.Report {
	report := builtin.Report{Host: m.GetHost(), ReportsPolls: m.GetReportsPolls()}
	for _, a := range m.GetAccounts() {
		report.Accounts = append(report.Accounts, s.toBuiltInAccount(a))
		names := builtin.PropertyNames(a.GetProperties().AsMap())
		report.PropertyNames = sortedUnique(append(report.PropertyNames, names...))
	}
	return report
}

func (s *Server) toBuiltInAccount(a *clouddriverv1.BuiltInAccount) builtin.Account {
	account := builtin.Account{Name: a.GetName(), Provider: a.GetProvider(), Polls: toPollStatuses(a.GetPolls())}
	if access, err := json.Marshal(a.GetAccess().AsMap()); err == nil && a.GetAccess() != nil {
		account.Permissions = permission.Parse(access)
	}
	switch a.GetOwner() {
	case clouddriverv1.BuiltInAccount_OWNER_AGENT:
		account.Owner = builtin.OwnerAgent
	case clouddriverv1.BuiltInAccount_OWNER_BUILT_IN:
		account.Owner = builtin.OwnerBuiltIn
	}
	if a.GetProperties() == nil {
		return account
	}

	settings, err := builtin.EncodeSettings(a.GetProperties().AsMap())
	if err != nil {
		s.opts.Log.Warn("cannot read the settings of a built-in account", "account", a.GetName(), "error", err)
	}
	account.Settings = settings
	if account.Cache, err = builtin.DecodeCacheSettings(a.GetProperties().AsMap()); err != nil {
		s.opts.Log.Warn("cannot read Clouddriver's cache settings", "account", a.GetName(), "error", err)
	}
	return account
}
