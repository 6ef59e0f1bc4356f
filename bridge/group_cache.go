package bridge

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// groupCache implements query.Cache.
type groupCache struct {
	*cache.Writer

	registry *accounts.Registry
	// polling is set if Clouddriver writes the cache, which is then too old to confirm anything.
	polling bool
	// kindStatus is KindStatus of the session service.
	kindStatus func(account string) (synced, pending []string)
}

// ReadRows implements query.Cache. It omits the accounts whose rows may be stale.
func (c groupCache) ReadRows(ctx context.Context, names []string, key cats.Key,
	found func(account string, body []byte)) error {
	inPipeline := call.CallerOf(ctx).Execution != ""
	return c.Writer.ReadRows(ctx, slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		account, _ := c.registry.Get(name)
		synced, pending := c.kindStatus(name)
		return !mayTrustRows(account, key.Type, synced, pending, inPipeline)
	}), key, found)
}

// mayTrustRows reports whether an account's rows of a type may confirm the result of a health check. If this bridge
// caches the account, the current session must have synced the type. The state of another bridge is unknown, so only a
// pipeline may use its rows: a pipeline relies only on health checks that have just ended.
func mayTrustRows(account accounts.Account, t cats.Type, synced, pending []string, inPipeline bool) bool {
	if len(synced)+len(pending) == 0 {
		return inPipeline && len(account.OtherBridges) > 0
	}
	return slices.ContainsFunc(synced, func(name string) bool { return t.Equal(cats.Type(name)) })
}

// IsCurrent implements query.Cache.
func (c groupCache) IsCurrent(account string, t cats.Type) bool {
	a, found := c.registry.Get(account)
	return !c.polling && found && a.IsConnected() && c.registry.PauseReason(account) == "" &&
		!a.MayHaveStaleCache() &&
		!slices.ContainsFunc(a.Facts.GetListFailures(), func(f *linkv1.ListFailure) bool {
			return f.GetType() == "" || t.Equal(cats.Type(f.GetType()))
		})
}
