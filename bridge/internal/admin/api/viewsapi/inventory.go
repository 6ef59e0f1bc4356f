package viewsapi

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/apierror"
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file has what the procedures that use the inventory index share.

const (
	maxResults = 10_000
	// maxTextLength limits the text fields of a request, in characters.
	maxTextLength = 512
)

// accountPatterns returns the patterns of an account manager, and reports whether the caller has that role. An account
// manager sees all accounts, but the health and images only of its own.
func accountPatterns(ctx context.Context) (patterns []string, isRestricted bool) {
	if caller := admin.CallerFromContext(ctx); caller.Role == identity.RoleAccountManager {
		return caller.Patterns, true
	}
	return nil, false
}

// canView reports whether the caller may see the health and images of an account's resources.
func canView(ctx context.Context, account string) bool {
	if patterns, isRestricted := accountPatterns(ctx); isRestricted {
		return glob.MatchAny(patterns, account)
	}
	return admin.VisibilityFromContext(ctx).Includes(account)
}

// selectAccounts returns the accounts that the caller may see, or only the given account if it is not empty.
func selectAccounts(ctx context.Context, account string) (s inventory.Selection, err error) {
	if err := validateText("account", account); err != nil {
		return s, err
	}
	caller, visibility := admin.CallerFromContext(ctx), admin.VisibilityFromContext(ctx)
	if account != "" {
		if visibility.Excludes(account) {
			return s, apierror.NotFound(reasoncode.AccountNotFound,
				fmt.Errorf(`account %q not found; run "fairlead account list" to see your accounts`, account))
		}
		if !canView(ctx, account) {
			return s, caller.PermissionError(fmt.Sprintf(
				"account %q: reading its pods and workloads requires the viewer or operator role, or the account-manager role for the account",
				account))
		}
		s.Accounts = []string{account}
	}
	if _, isRestricted := accountPatterns(ctx); isRestricted {
		s.Allows = caller.CanManage
	} else if visibility.IsLimited() {
		s.Allows = visibility.Includes
	}
	return s, nil
}

func (v *ApplicationsHandler) newAssessor() inventory.Assessor {
	return inventory.Assessor{Now: time.Now(), Staleness: v.Staleness, Policy: v.Policy}
}

func invalidArgumentf(format string, args ...any) error {
	return connect.NewError(connect.CodeInvalidArgument, fmt.Errorf(format, args...))
}

func validateText(field, value string) error {
	if n := utf8.RuneCountInString(value); n > maxTextLength {
		return invalidArgumentf("%s: %d characters exceed the maximum of %d", field, n, maxTextLength)
	}
	return nil
}

func validateRequiredText(field, value string) error {
	if value == "" {
		return invalidArgumentf("%s: must not be empty", field)
	}
	return validateText(field, value)
}

func parseLimit(limit uint32, defaultLimit int) (int, error) {
	if limit > maxResults {
		return 0, invalidArgumentf("limit: %d exceeds the maximum of %d", limit, maxResults)
	}
	return cmp.Or(int(limit), defaultLimit), nil
}

// statusToProto describes how complete a view is. The assessor must be the one that decides the health of its
// resources. An outdated account counts as loading, so that the CLI waits for its refresh.
func statusToProto(ctx context.Context, view inventory.View, assessor inventory.Assessor) *adminv1.InventoryStatus {
	outdated := assessor.CountOutdated(view.Accounts)
	indexed := len(view.Accounts) - outdated
	total := len(view.Accounts) + view.Pending + view.Omitted
	s := &adminv1.InventoryStatus{
		Complete: view.IsComplete() && outdated == 0, Loading: view.IsLoading() || outdated > 0,
		TotalAccounts: uint32(total), IndexedAccounts: uint32(indexed), AsOf: timeToProto(view.AsOf),
	}
	s.AccountPatterns, _ = accountPatterns(ctx)
	switch {
	case view.HasFailed:
		s.Loading = false // Clients must not wait for a database that is down.
		s.Warning = "The bridge cannot read the cache, so these results may be incomplete or outdated; check the bridge log."
	case !view.IsListed:
		s.Warning = "The bridge is loading its index, so these results are incomplete."
	case view.Pending > 0:
		s.Warning = fmt.Sprintf("The bridge is loading its index, so these results cover only %d of %d accounts.",
			indexed, total)
	case outdated > 0:
		s.Warning = fmt.Sprintf(
			"The bridge is still refreshing its index, so these results are current for only %d of %d accounts.",
			indexed, total)
	case view.Omitted > 0:
		s.Warning = fmt.Sprintf("These results cover only %d of %d accounts, because the others exceed the index's memory limit.",
			indexed, total)
	}
	return s
}

func timeToProto(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

func countsToProto(c inventory.Counts) *adminv1.HealthCounts {
	return &adminv1.HealthCounts{Failed: uint32(c[inventory.Failed]), Degraded: uint32(c[inventory.Degraded]),
		Progressing: uint32(c[inventory.Progressing]), Stale: uint32(c[inventory.Stale]),
		Healthy: uint32(c[inventory.Healthy])}
}

func itemToProto(item inventory.Item) *adminv1.CachedObject {
	o := &adminv1.CachedObject{
		Account: item.Account, Group: string(item.Kind.SpinnakerKind()), Kind: string(item.Kind),
		Namespace: item.Namespace, Name: item.Name, Cluster: item.Cluster, Created: timeToProto(item.Created),
		Counted: item.Kind != "cronJob", Wanted: item.Desired, Ready: item.Ready, Phase: item.Phase,
	}
	if item.OwnerName != "" {
		o.Owner = string(item.OwnerKind) + " " + item.OwnerName
	}
	setHealth(o, item)
	return o
}

func setHealth(o *adminv1.CachedObject, item inventory.Item) {
	o.Health, o.Reason, o.Images, o.Application = item.Health.String(), item.Reason, item.Images(), item.Application
}

func matchesToProto(m inventory.Matches) (list []*adminv1.CachedObject, total uint32) {
	for _, item := range m.Items {
		list = append(list, itemToProto(item))
	}
	return list, uint32(m.Total)
}

// applicationFilter selects the rows of all applications.
func (v *ApplicationsHandler) applicationFilter() store.LogicalIDFilter {
	return store.LogicalIDFilter{Table: v.tableName(cats.Applications, false), Prefix: applicationID("")}
}

// accountsOf returns the sorted accounts that have an application. The result is never nil.
func (v *ApplicationsHandler) accountsOf(ctx context.Context, application string) ([]string, error) {
	writers, err := v.Cache.CachingAgentsByID(ctx, v.applicationFilter().Table, []string{applicationID(application)})
	if err != nil {
		return nil, err
	}
	var agents []string
	for _, list := range writers { // The IDs can differ in case.
		agents = slices.Concat(agents, list)
	}
	accounts, err := v.findAccounts(ctx, agents, map[string]string{})
	return append([]string{}, accounts...), err
}
