package accountsapi

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// queryTimeout limits the queries behind a list of accounts together. The list does not need them to succeed.
const queryTimeout = 2 * time.Second

// ListAccounts returns all accounts, sorted by name. It includes rejected accounts, unassigned dynamic accounts, and
// accounts that were handed back to Clouddriver's built-in provider.
func (l *AccountsHandler) ListAccounts(ctx context.Context,
	r *connect.Request[adminv1.ListAccountsRequest]) (*connect.Response[adminv1.ListAccountsResponse], error) {
	queryCtx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	snapshot := l.Observer.Snapshot()
	observations, err := l.observe(queryCtx, snapshot)
	if err != nil {
		return nil, err
	}
	fences := l.readFences(queryCtx, store.Changes{All: true})
	peerKinds := l.queryPeerKinds(ctx, snapshot, r.Msg.GetKindsOf())

	list := make([]*adminv1.Account, 0, len(snapshot.Registered))
	for o := range observations {
		l.addKinds(&o, peerKinds)
		result := accounthealth.Evaluate(o)
		account := toProto(&result, fences)
		if r.Msg.GetFindings() {
			account.Findings = result.FindingsToProto()
		}
		list = append(list, account)
	}
	return connect.NewResponse(&adminv1.ListAccountsResponse{Accounts: list}), nil
}

// GetAccount returns one account with its findings and its declaration.
func (l *AccountsHandler) GetAccount(ctx context.Context,
	r *connect.Request[adminv1.GetAccountRequest]) (*connect.Response[adminv1.GetAccountResponse], error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	name := r.Msg.GetName()
	snapshot := l.Observer.SnapshotOf(name)
	observations, err := l.observe(ctx, snapshot)
	if err != nil {
		return nil, err
	}
	found := slices.Collect(observations)
	if len(found) == 0 {
		return nil, accountNotFoundError(name)
	}

	o := found[0]
	l.addKinds(&o, l.queryPeerKinds(ctx, snapshot, nil))
	result := accounthealth.Evaluate(o)
	response := &adminv1.GetAccountResponse{
		Account:  toProto(&result, l.readFences(ctx, store.Changes{Keys: []string{name}})),
		Findings: result.FindingsToProto(),
	}
	if o.Registered != nil {
		text, err := protojson.MarshalOptions{Multiline: true}.Marshal(o.Registered.Declaration)
		if err != nil {
			return nil, connect.NewError(connect.CodeInternal, fmt.Errorf("failed to encode the settings of account %q: %w", name, err))
		}
		response.Declaration = string(text)
	}
	return connect.NewResponse(response), nil
}

func toProto(result *accounthealth.Result, fences map[string]store.Fence) *adminv1.Account {
	account := result.ToProto()
	if result.Registered != nil {
		account.Epoch = fences[result.Name].Epoch
	}
	return account
}

// ObserveAccounts returns the accounts that ListAccounts evaluates. It omits their kinds, which do not affect the
// list of problems. ctx must have a deadline.
func (l *AccountsHandler) ObserveAccounts(ctx context.Context) (iter.Seq[accounthealth.Observation], error) {
	return l.observe(ctx, l.Observer.Snapshot())
}

// observe returns the accounts of a snapshot that the caller can see, with all details except for their kinds.
func (l *AccountsHandler) observe(ctx context.Context,
	snapshot *accounthealth.Snapshot) (iter.Seq[accounthealth.Observation], error) {
	if !snapshot.IsComplete {
		return nil, connect.NewError(connect.CodeUnavailable,
			errors.New("accounts are not loaded yet: the bridge is starting or cannot reach its database"))
	}
	snapshot.Rejections = l.redactRejections(ctx, snapshot.Rejections)
	visibility := admin.VisibilityFromContext(ctx)
	lockouts := sync.OnceValue(l.Lockouts)
	bridge := accounthealth.Bridge{Name: l.BridgeName, AgentsAddress: l.AgentsAddress,
		CannotPublishSessions: l.CannotPublishSessions(), IsRotatingCA: l.CanRollBackCA()}
	repairs := l.Repairs(ctx, repairableAccounts(snapshot))

	return func(yield func(accounthealth.Observation) bool) {
		for o := range snapshot.Observations(time.Now()) {
			if visibility.Excludes(o.Name) {
				continue
			}
			o.Bridge = bridge
			o.Freeze = l.ActiveFreeze(o.Name)
			if o.IsConnected() {
				o.Poll = l.PollProblem(o.Name)
				if repairs.IsPending(o.Name) {
					o.RepairPendingSince = repairs.PendingSince(o.Name)
				}
			} else if o.Registered != nil {
				o.Lockout = lockouts().ExplainDisconnect(o.Name, o.Registered.LastSeen)
				o.Retention = l.Retention(o.Name)
			}
			if !yield(o) {
				return
			}
		}
	}, nil
}

// repairableAccounts returns the accounts whose repair can make progress, and must therefore be read again.
func repairableAccounts(snapshot *accounthealth.Snapshot) []string {
	names := make([]string, 0, len(snapshot.Registered))
	for _, a := range snapshot.Registered {
		name := a.Declaration.GetName()
		if a.IsConnected() && !snapshot.IsPaused(name) && a.Facts.GetProblem() == "" {
			names = append(names, name)
		}
	}
	return names
}

// redactRejections gives a team role the agent and the reason only for a token that it could have issued itself. Any
// other agent can be another team's, and its reason can list its accounts. Redacted rejections come last.
func (l *AccountsHandler) redactRejections(ctx context.Context, rejections []rejected.Account) []rejected.Account {
	visibility := admin.VisibilityFromContext(ctx)
	if !visibility.IsLimited() {
		return rejections
	}
	var shown, hidden []rejected.Account
	for _, r := range rejections {
		if visibility.IncludesAll(l.TeamTokenPatterns(r.Identity)) {
			shown = append(shown, r)
			continue
		}
		r.Agent = "(hidden)"
		r.Reason = "see the agent's log for the reason, or ask an operator"
		r.Blockers = nil
		hidden = append(hidden, r)
	}
	return append(shown, hidden...)
}

// readFences returns nil if the query fails. An epoch of 0 means unknown.
func (l *AccountsHandler) readFences(ctx context.Context, accounts store.Changes) map[string]store.Fence {
	fences, err := l.Fences(ctx, accounts)
	if err != nil {
		l.Log.Debug("failed to read account epochs", "error", err)
	}
	return fences
}

// kindStatus has the synced and the pending kinds of an account.
type kindStatus struct{ live, pending []string }

// addKinds sets the kinds of an account from this bridge, or from the bridge that caches the account.
func (l *AccountsHandler) addKinds(o *accounthealth.Observation, peerKinds map[string]kindStatus) {
	if kinds, found := peerKinds[o.Name]; found {
		o.KindsLive, o.KindsPending = kinds.live, kinds.pending
		return
	}
	o.KindsLive, o.KindsPending = l.KindSyncStatus(o.Name)
}

// queryPeerKinds returns the kinds of those named or syncing accounts that another bridge caches.
func (l *AccountsHandler) queryPeerKinds(ctx context.Context, snapshot *accounthealth.Snapshot,
	names []string) map[string]kindStatus {
	names = slices.Sorted(slices.Values(names))
	var missing []string
	for _, a := range snapshot.Registered {
		name := a.Declaration.GetName()
		if len(a.OtherBridges) == 0 {
			continue
		}
		if _, isRequested := slices.BinarySearch(names, name); !isRequested && !accounthealth.IsSyncing(a) {
			continue
		}
		if live, pending := l.KindSyncStatus(name); len(live)+len(pending) == 0 {
			missing = append(missing, name)
		}
	}
	if len(missing) == 0 {
		return nil
	}

	kinds := map[string]kindStatus{}
	l.QueryPeerKindStatus(ctx, missing, func(account string, live, pending []string) {
		if _, wasMissing := slices.BinarySearch(missing, account); wasMissing {
			kinds[account] = kindStatus{live, pending}
		}
	})
	return kinds
}
