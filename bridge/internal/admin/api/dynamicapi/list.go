package dynamicapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func toProto(row store.DynamicAccount) *adminv1.DynamicAccount {
	return &adminv1.DynamicAccount{
		Name:       row.Name,
		State:      row.State,
		Reason:     row.Reason,
		ReasonCode: string(row.ReasonCode),
		Zone:       row.Zone,
		Place:      row.Placement,
		Agent:      row.Agent,
		Labels:     row.Labels,
		Definition: row.Definition,
		Revision:   row.Revision,
		Failures:   uint32(row.FailureCount),
		Source:     publicSource(dynamic.SourceOf(row)),
		Created:    respond.TimestampFromMillis(row.CreatedAt),
		Since:      respond.TimestampFromMillis(row.StateChangedAt),
	}
}

// ListDynamicAccounts returns the matching dynamic accounts and the latest scan results.
func (d *DynamicAccountsHandler) ListDynamicAccounts(ctx context.Context,
	r *connect.Request[adminv1.ListDynamicAccountsRequest]) (*connect.Response[adminv1.ListDynamicAccountsResponse],
	error) {
	list, err := d.listAccounts(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	found, err := d.listScanResults(ctx)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&adminv1.ListDynamicAccountsResponse{Accounts: list, Found: found}), nil
}

// listScanResults returns the last scan of each of Clouddriver's account sources as API messages.
func (d *DynamicAccountsHandler) listScanResults(ctx context.Context) ([]*adminv1.FoundAccounts, error) {
	if admin.VisibilityFromContext(ctx).IsLimited() {
		return nil, nil // A scan covers all of Clouddriver's accounts.
	}
	scans, err := d.ScanResults(ctx)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	var list []*adminv1.FoundAccounts
	for _, f := range scans {
		count := func(n int) uint32 { return uint32(n) }
		msg := &adminv1.FoundAccounts{
			Source:   f.Source,
			Bridge:   f.Bridge,
			At:       timestamppb.New(f.ScannedAt),
			Seen:     count(f.Seen),
			Matching: count(f.Matching),
			Waiting:  count(f.Waiting),
			Taken:    count(f.Taken),
			Deleted:  count(f.Deleted),
			Problem:  f.Problem, ProblemCode: string(f.ProblemCode),
			Refused: map[string]string{}, RefusedCodes: map[string]string{},
		}
		for _, r := range f.Refused {
			msg.Refused[r.Name], msg.RefusedCodes[r.Name] = r.Reason, string(r.ReasonCode)
		}
		list = append(list, msg)
	}
	return list, nil
}

func (d *DynamicAccountsHandler) listAccounts(ctx context.Context,
	m *adminv1.ListDynamicAccountsRequest) ([]*adminv1.DynamicAccount, error) {
	rows, complete := d.listVisibleRows(ctx)
	if !complete {
		return nil, connect.NewError(connect.CodeUnavailable, dynamic.ErrNotLoaded)
	}
	if state := dynamic.State(strings.ToUpper(m.GetState())); state != "" && !slices.Contains(dynamic.States(), state) {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("state: invalid value %q: must be one of %s", m.GetState(),
				dynamic.States()))
	}
	var list []*adminv1.DynamicAccount
	for _, row := range rows {
		if row.Name <= m.GetAfter() || !matchesFilter(row, m) {
			continue
		}
		list = append(list, toProto(row))
		if n := int(m.GetLimit()); n > 0 && len(list) == n {
			break
		}
	}
	return list, nil
}

// listVisibleRows returns the dynamic accounts that the caller can see.
func (d *DynamicAccountsHandler) listVisibleRows(ctx context.Context) (rows []store.DynamicAccount, complete bool) {
	rows, complete = d.Accounts.List()
	visibility := admin.VisibilityFromContext(ctx)
	return slices.DeleteFunc(slices.Clone(rows),
		func(row store.DynamicAccount) bool { return visibility.Excludes(row.Name) }), complete
}

func matchesFilter(row store.DynamicAccount, m *adminv1.ListDynamicAccountsRequest) bool {
	if len(m.GetNames()) > 0 && !slices.ContainsFunc(m.GetNames(), func(p string) bool {
		return glob.Match(p, row.Name)
	}) {
		return false
	}
	for name, value := range m.GetLabels() {
		if row.Labels[name] != value {
			return false
		}
	}
	return (m.GetState() == "" || strings.EqualFold(m.GetState(), row.State)) &&
		(m.GetZone() == "" || m.GetZone() == row.Zone)
}

// publicSource returns a source as the API reports it. The API does not distinguish copies from the other accounts of
// the Armory-compatible API.
func publicSource(source string) string {
	if source == builtin.SourceCopy {
		return "armory"
	}
	return source
}
