package bridge

import (
	"github.com/fairlead/fairlead/bridge/internal/admin/api/viewsapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
)

func (a *adminPart) newInventoryIndex() *inventory.Index {
	return inventory.New(inventory.Options{
		Cache:          a.Store,
		TableNamespace: a.Config.Cache.TableNamespace,
		Writer:         a.Cache,
		Dialect:        a.Store.Dialect(),
		Log:            a.Log,
	})
}

// newViewsAPI creates the admin API handlers that show applications and their resources.
func (a *adminPart) newViewsAPI() *viewsapi.ApplicationsHandler {
	return &viewsapi.ApplicationsHandler{
		Cache:          a.Store,
		TableNamespace: a.Config.Cache.TableNamespace,
		Dialect:        a.Store.Dialect(),
		Index:          a.inventoryIndex,
		Staleness:      viewsapi.StalenessFromRegistry(a.Registry),
		Policy:         a.Policies.Health,
	}
}
