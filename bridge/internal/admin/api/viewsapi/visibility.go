package viewsapi

import (
	"context"
	"errors"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
)

// This file filters the rows of Clouddriver's tables for the team roles. The database cannot do that, because it
// ignores the case of account names, and shortens the names of caching agents.

// maxScannedLinks limits the links of one kind that are read to find the visible resources of an application.
const maxScannedLinks = 200_000

// listVisibleApplicationIDs is like CacheReader.LogicalIDs, but skips the applications without a visible account.
func (v *ApplicationsHandler) listVisibleApplicationIDs(ctx context.Context,
	filter store.LogicalIDFilter) (list []string, err error) {
	if !admin.VisibilityFromContext(ctx).IsLimited() {
		return v.Cache.LogicalIDs(ctx, filter)
	}
	limit, accountsByAgent := filter.Limit, map[string]string{}
	filter.Limit = defaultPageSize
	for {
		ids, err := v.Cache.LogicalIDs(ctx, filter)
		if err != nil {
			return nil, err
		}
		writers, err := v.Cache.CachingAgentsByID(ctx, filter.Table, ids)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			accounts, err := v.findAccounts(ctx, writers[id], accountsByAgent)
			if err != nil {
				return nil, err
			}
			if len(accounts) > 0 && (filter.Account == "" || slices.Contains(accounts, filter.Account)) {
				list = append(list, id)
			}
			filter.AfterID = id
		}
		if len(list) >= limit || len(ids) < filter.Limit {
			return list[:min(len(list), limit)], nil
		}
	}
}

// listVisibleLinks is like CacheReader.LinkedIDs, but skips the resources of hidden accounts.
func (v *ApplicationsHandler) listVisibleLinks(ctx context.Context, owner cats.Type, ids []string, kind cats.Type,
	prefix string, limit int) ([]string, error) {
	visibility := admin.VisibilityFromContext(ctx)
	// Only an application has links into several accounts. All other owners are visible.
	if !visibility.IsLimited() || owner != cats.Applications {
		return v.Cache.LinkedIDs(ctx, v.tableName(owner, true), ids, string(kind), prefix, limit)
	}
	linked, err := v.Cache.LinkedIDs(ctx, v.tableName(owner, true), ids, string(kind), prefix, maxScannedLinks)
	if len(linked) > maxScannedLinks {
		return nil, errors.New("the application has too many resources; select one account")
	}
	return slices.DeleteFunc(linked, func(id string) bool {
		account, _, err := cats.ParseID(id)
		return err != nil || visibility.Excludes(account)
	}), err
}
