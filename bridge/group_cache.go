package bridge

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// groupCache implements group.Cache.
type groupCache struct {
	*cache.Writer

	registry *accounts.Registry
}

// IsCurrent implements group.Cache.
func (c groupCache) IsCurrent(account string, t cats.Type) bool {
	a, found := c.registry.Get(account)
	return found && a.IsConnected() && c.registry.PauseReason(account) == "" && a.Facts.GetProblem() == "" &&
		!slices.ContainsFunc(a.Facts.GetListFailures(), func(f *linkv1.ListFailure) bool {
			return f.GetType() == "" || t.Equal(cats.Type(f.GetType()))
		})
}
