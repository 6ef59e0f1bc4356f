package bridge

import (
	"github.com/fairlead/fairlead/bridge/internal/admin/api/viewsapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
)

func (b *Bridge) newInventoryIndex() *inventory.Index {
	return inventory.New(inventory.Options{
		Cache:          b.store,
		TableNamespace: b.cfg.Cache.TableNamespace,
		Writer:         b.cache,
		Dialect:        b.store.Dialect(),
		Log:            b.log,
	})
}

// newViewsAPI creates the admin API handlers that show applications and their resources.
func (b *Bridge) newViewsAPI() *viewsapi.ApplicationsHandler {
	return &viewsapi.ApplicationsHandler{
		Cache:          b.store,
		TableNamespace: b.cfg.Cache.TableNamespace,
		Dialect:        b.store.Dialect(),
		Index:          b.inventoryIndex,
		Staleness:      viewsapi.StalenessFromRegistry(b.accountRegistry),
		Policy:         b.policies.Health,
	}
}
