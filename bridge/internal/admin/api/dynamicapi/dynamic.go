// Package dynamicapi serves the API for dynamic accounts, over Connect and REST (/v1/accounts).
//
// A request for several accounts handles each account independently, and returns one result per account.
package dynamicapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/limits"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// maxAccountsPerRequest limits the number of accounts in one request.
	maxAccountsPerRequest = limits.AccountsPerRequest
	// maxWaitDuration limits how long a request waits for its accounts to reach a stable state.
	maxWaitDuration = 2 * time.Minute
)

// These are the values of DynamicResult.Code, which gives the outcome of a request for one account.
const (
	CodeCreated      = "created"
	CodeUpdated      = "updated"
	CodeStateChanged = "changed"
	CodeExists       = "exists"
	CodeInvalid      = "invalid"
	CodeDenied       = "denied"
	CodeNotFound     = "unknown"
	CodeConflict     = "conflict"
	CodeFailed       = "failed"
)

// IsFailure reports whether a result code means that the change was not applied.
func IsFailure(code string) bool {
	return code != CodeCreated && code != CodeUpdated && code != CodeStateChanged
}

// PutOptions controls how accounts are stored.
type PutOptions struct {
	// Source is recorded as the source of new accounts.
	Source                       string
	CreateOnly, Activate, DryRun bool
	// Origins maps account names to the Clouddriver definitions that they are synced from.
	Origins map[string]string
	// Synchronous is true if the change is complete when the request returns. The response is then never 202 Accepted,
	// whatever the account's state.
	Synchronous bool
	WaitTimeout time.Duration
}

// Accounts stores and changes dynamic accounts.
type Accounts interface {
	Get(name string) (store.DynamicAccount, bool)
	List() (rows []store.DynamicAccount, complete bool)
	Add(ctx context.Context, w dynamic.ChangeRequest, d dynamic.Definition, activate bool) (store.DynamicAccount, error)
	CreateOrUpdate(ctx context.Context, w dynamic.ChangeRequest, d dynamic.Definition,
		activate bool) (row store.DynamicAccount, created bool, err error)
	Transition(ctx context.Context, w dynamic.ChangeRequest, name string, kind dynamic.EventKind,
		zone string) (store.DynamicAccount, error)
	WaitUntilStable(ctx context.Context, names []string)
}

// DynamicAccountsHandler serves the admin API procedures and REST routes for dynamic accounts.
type DynamicAccountsHandler struct {
	Accounts Accounts
	// Registry holds the accounts that agents have declared.
	Registry interface {
		IsComplete() bool
		ReturnOutcome(name string) store.ReturnOutcome
		FirstPoll(name string) builtin.PollStatus
		AwaitFirstPoll(ctx context.Context, name string) error
	}
	// Disabled makes the handler reject all changes. AllowedServers lists the API servers that kubeconfigs may use.
	Disabled       bool
	AllowedServers []string
	// Kubeconfigs replaces and restores kubeconfigs in Clouddriver's storage.
	Kubeconfigs StoredKubeconfigs
	// ScanResults returns the last scan of each of Clouddriver's account sources.
	ScanResults func(context.Context) ([]scan.Result, error)
	Audit       *admin.Auditor
}

var errDisabled = errors.New("dynamic accounts cannot be added, changed or deleted because accounts.dynamic.disabled is set")

// PutAccounts stores several accounts. A failure of one account does not affect the others.
func (d *DynamicAccountsHandler) PutAccounts(ctx context.Context, definitions []json.RawMessage,
	opts PutOptions) ([]*adminv1.DynamicResult, error) {
	if err := d.ValidateAccountCount(len(definitions)); err != nil {
		return nil, err
	}
	results := make([]*adminv1.DynamicResult, 0, len(definitions))
	for _, content := range definitions {
		results = append(results, d.PutAccount(ctx, content, opts))
	}
	return results, d.AwaitResults(ctx, results, opts.WaitTimeout, opts.DryRun)
}

// ValidateAccountCount returns an error if n is zero or exceeds the limit for one request. It also returns an error if
// dynamic accounts are disabled.
func (d *DynamicAccountsHandler) ValidateAccountCount(n int) error {
	switch {
	case d.Disabled:
		return connect.NewError(connect.CodeFailedPrecondition, errDisabled)
	case n == 0:
		return connect.NewError(connect.CodeInvalidArgument, errors.New("the list is empty; specify at least one account"))
	case n > maxAccountsPerRequest:
		return connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("too many accounts in one request (%d, maximum %d)", n, maxAccountsPerRequest))
	}
	return nil
}

// PutAccount parses one account definition, and creates or updates the account.
func (d *DynamicAccountsHandler) PutAccount(ctx context.Context, content []byte,
	opts PutOptions) *adminv1.DynamicResult {
	definition, err := dynamic.Parse(content, d.AllowedServers)
	result := &adminv1.DynamicResult{Name: definition.Name}
	if denied := d.CheckPermission(ctx, "dynamic.put", definition.Name); denied != nil {
		return denied
	}
	if err != nil {
		result.Code, result.Reason = CodeInvalid, err.Error()
		return result
	}
	caller := admin.CallerFromContext(ctx)
	req := dynamic.ChangeRequest{Actor: caller.Actor(), Team: caller.TeamPatterns(), Manager: caller.ManagerPatterns(),
		Source: opts.Source, Origin: opts.Origins[definition.Name], DryRun: opts.DryRun}
	var row store.DynamicAccount
	created := true
	if opts.CreateOnly {
		row, err = d.Accounts.Add(ctx, req, definition, opts.Activate)
	} else {
		row, created, err = d.Accounts.CreateOrUpdate(ctx, req, definition, opts.Activate)
	}
	if err != nil {
		return d.RecordFailure(ctx, "dynamic.put", result, err)
	}
	result.Code, result.Account = CodeUpdated, toProto(row)
	if created {
		result.Code = CodeCreated
	}
	return result
}

// CheckPermission returns nil if the caller may change the account. Otherwise it records the denial in the audit log
// and returns a result with CodeDenied. Only REST requests need this check, because an interceptor authorizes Connect
// requests as a whole.
func (d *DynamicAccountsHandler) CheckPermission(ctx context.Context, action, name string) *adminv1.DynamicResult {
	if name == "" || admin.CallerFromContext(ctx).CanManage(name) {
		return nil
	}
	err := fmt.Errorf("account %q: this action requires the operator role, or the team-manager or account-manager role for the account", name)
	d.Audit.Record(ctx, &admin.AccessDecision{Action: action, Target: name}, err)
	return &adminv1.DynamicResult{Name: name, Code: CodeDenied, Reason: err.Error()}
}

// RecordFailure is like SetResultError, but also records a denial in the audit log.
func (d *DynamicAccountsHandler) RecordFailure(ctx context.Context, action string, r *adminv1.DynamicResult,
	err error) *adminv1.DynamicResult {
	if errors.Is(err, dynamic.ErrDeniedForTeam) {
		d.Audit.Record(ctx, &admin.AccessDecision{Action: action, Target: r.GetName()},
			connect.NewError(connect.CodePermissionDenied, err))
	}
	return SetResultError(r, err)
}

// SetResultError sets the code and reason of r from a service error, and returns r.
func SetResultError(r *adminv1.DynamicResult, err error) *adminv1.DynamicResult {
	r.Reason = err.Error()
	switch {
	case errors.Is(err, dynamic.ErrExists), errors.Is(err, dynamic.ErrNameInUse):
		r.Code = CodeExists
	case errors.Is(err, dynamic.ErrDeniedForTeam):
		r.Code = CodeDenied
	case errors.Is(err, dynamic.ErrNotFound):
		r.Code = CodeNotFound
	case errors.Is(err, dynamic.ErrDanglingReference):
		r.Code = CodeInvalid
	case errors.Is(err, dynamic.ErrInvalidState), errors.Is(err, dynamic.ErrStaticAccount),
		errors.Is(err, dynamic.ErrNoEligibleAgent), errors.Is(err, scan.ErrKubeconfigNotReplaced):
		r.Code = CodeConflict
	default:
		r.Code = CodeFailed
	}
	return r
}

// TransitionAccounts activates, deactivates or deletes several accounts. A failure of one account does not affect the
// others. names may contain patterns.
func (d *DynamicAccountsHandler) TransitionAccounts(ctx context.Context, names []string, kind dynamic.EventKind,
	zone string, dryRun bool, wait time.Duration) ([]*adminv1.DynamicResult, error) {
	if err := d.ValidateAccountCount(len(names)); err != nil {
		return nil, err
	}
	names, results, err := d.expandPatterns(ctx, names)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if denied := d.CheckPermission(ctx, "dynamic."+string(kind), name); denied != nil {
			results = append(results, denied)
			continue
		}
		if kind == dynamic.Delete {
			if result := d.checkDeletable(ctx, name); result != nil {
				results = append(results, result)
				continue
			}
		}
		caller := admin.CallerFromContext(ctx)
		req := dynamic.ChangeRequest{Actor: caller.Actor(), Team: caller.TeamPatterns(),
			Manager: caller.ManagerPatterns(), DryRun: dryRun}
		row, err := d.Accounts.Transition(ctx, req, name, kind, zone)
		result := &adminv1.DynamicResult{Name: name}
		if err != nil {
			results = append(results, d.RecordFailure(ctx, "dynamic."+string(kind), result, err))
			continue
		}
		result.Code, result.Account = CodeStateChanged, toProto(row)
		results = append(results, result)
	}
	return results, d.AwaitResults(ctx, results, wait, dryRun)
}

// expandPatterns replaces patterns by the matching account names. It also returns a result for each pattern without a
// match.
func (d *DynamicAccountsHandler) expandPatterns(ctx context.Context, names []string) (list []string,
	unknown []*adminv1.DynamicResult, err error) {
	rows, complete := d.listVisibleRows(ctx)
	if !complete {
		return nil, nil, connect.NewError(connect.CodeUnavailable, dynamic.ErrNotLoaded)
	}
	for _, name := range names {
		if !strings.Contains(name, "*") {
			list = append(list, name)
			continue
		}
		found := false
		for _, row := range rows {
			if glob.Match(name, row.Name) {
				if found = true; !slices.Contains(list, row.Name) {
					list = append(list, row.Name)
				}
			}
		}
		if !found {
			unknown = append(unknown, &adminv1.DynamicResult{
				Name:   name,
				Code:   CodeNotFound,
				Reason: "no matching dynamic account",
			})
		}
	}
	if len(list) == 0 {
		return nil, nil, connect.NewError(connect.CodeNotFound,
			fmt.Errorf("%s: no matching dynamic account", strings.Join(names, ", ")))
	}
	return list, unknown, nil
}

// AwaitResults waits until the changed accounts reach a stable state or wait has elapsed. It then updates results with
// their state. It returns Unavailable if the database failed and no change was applied.
func (d *DynamicAccountsHandler) AwaitResults(ctx context.Context, results []*adminv1.DynamicResult, wait time.Duration,
	dryRun bool) error {
	var names []string
	dbFailure := ""
	for _, r := range results {
		if !IsFailure(r.GetCode()) {
			names = append(names, r.GetName())
		} else if r.GetCode() == CodeFailed {
			dbFailure = r.GetReason()
		}
	}
	if dbFailure != "" && len(names) == 0 {
		return connect.NewError(connect.CodeUnavailable, errors.New(dbFailure))
	}
	if wait <= 0 || dryRun {
		return nil
	}
	waitCtx, cancel := context.WithTimeout(ctx, min(wait, maxWaitDuration))
	defer cancel()
	d.Accounts.WaitUntilStable(waitCtx, names)
	for _, r := range results {
		if IsFailure(r.GetCode()) {
			continue
		}
		if row, exists := d.Accounts.Get(r.GetName()); exists {
			r.Account = toProto(row)
		} else {
			r.Account = nil // The account was deleted.
		}
		hasLeft := r.GetAccount() == nil || r.GetAccount().GetState() == string(dynamic.Inactive)
		if hasLeft && r.GetCode() == CodeStateChanged {
			d.awaitReturn(waitCtx, r)
		}
	}
	return nil
}

// awaitReturn waits for Clouddriver's first poll of an account that has left the registry, and updates the result.
func (d *DynamicAccountsHandler) awaitReturn(ctx context.Context, r *adminv1.DynamicResult) {
	if err := d.Registry.AwaitFirstPoll(ctx, r.GetName()); err != nil {
		r.Reason = err.Error()
		return
	}
	r.BuiltInReturn = string(d.Registry.ReturnOutcome(r.GetName()))
	r.FirstPoll = string(d.Registry.FirstPoll(r.GetName()))
}

// PutDynamicAccounts creates or updates dynamic accounts.
func (d *DynamicAccountsHandler) PutDynamicAccounts(ctx context.Context,
	r *connect.Request[adminv1.PutDynamicAccountsRequest]) (*connect.Response[adminv1.PutDynamicAccountsResponse],
	error) {
	m := r.Msg
	definitions := make([]json.RawMessage, 0, len(m.GetDefinitions()))
	for _, d := range m.GetDefinitions() {
		definitions = append(definitions, json.RawMessage(d))
	}
	results, err := d.PutAccounts(ctx, definitions, PutOptions{
		Source:      "api",
		CreateOnly:  m.GetCreateOnly(),
		Activate:    m.GetActivate(),
		DryRun:      m.GetDryRun(),
		WaitTimeout: millisToDuration(m.GetWaitMs()),
	})
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&adminv1.PutDynamicAccountsResponse{Results: results}), nil
}

func millisToDuration(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }

// ChangeDynamicAccounts activates, deactivates or deletes dynamic accounts. It also handles the "seal" and "unseal"
// changes (see StoredKubeconfigs).
func (d *DynamicAccountsHandler) ChangeDynamicAccounts(ctx context.Context,
	r *connect.Request[adminv1.ChangeDynamicAccountsRequest]) (*connect.Response[adminv1.ChangeDynamicAccountsResponse],
	error) {
	m := r.Msg
	if m.GetChange() == changeReplaceKubeconfig || m.GetChange() == changeRestoreKubeconfig {
		if m.GetDryRun() {
			return nil, connect.NewError(connect.CodeInvalidArgument, errDryRunUnsupported)
		}
		results, err := d.replaceOrRestoreKubeconfigs(ctx, m.GetNames(), m.GetChange() == changeReplaceKubeconfig,
			m.GetHistory())
		if err != nil {
			return nil, err
		}
		return connect.NewResponse(&adminv1.ChangeDynamicAccountsResponse{Results: results}), nil
	}
	kind := dynamic.EventKind(m.GetChange())
	if kind != dynamic.Activate && kind != dynamic.Deactivate && kind != dynamic.Delete {
		return nil, connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("change: invalid value %q: must be one of activate, deactivate, delete, seal, unseal", m.GetChange()))
	}
	results, err := d.TransitionAccounts(ctx, m.GetNames(), kind, m.GetZone(), m.GetDryRun(),
		millisToDuration(m.GetWaitMs()))
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&adminv1.ChangeDynamicAccountsResponse{Results: results}), nil
}
