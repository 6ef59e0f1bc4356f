package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/store"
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
	var accounts []builtin.Account
	for _, a := range r.Msg.GetAccounts() {
		account := builtin.Account{Name: a.GetName(), Provider: a.GetProvider()}
		if access, err := json.Marshal(a.GetAccess().AsMap()); err == nil && a.GetAccess() != nil {
			account.Permissions = permission.Parse(access)
		}
		accounts = append(accounts, account)
	}
	var loaded []store.ClaimKey
	names := slices.Sorted(slices.Values(r.Msg.GetLoaded()))
	for _, a := range all {
		if _, found := slices.BinarySearch(names, a.Declaration.GetName()); found {
			loaded = append(loaded, store.ClaimKey{Name: a.Declaration.GetName(), IsGroup: a.IsGroup})
		}
	}
	if err := s.opts.BuiltIn.Record(ctx, r.Msg.GetReplica(), accounts, loaded); err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(&clouddriverv1.ReportBuiltInAccountsResponse{}), nil
}
