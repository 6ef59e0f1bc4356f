package viewsapi

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// fakeCronJobCache returns a CronJob for every ID.
type fakeCronJobCache struct{ CacheReader }

func (fakeCronJobCache) RowBodies(_ context.Context, _ string, ids []string) ([]store.RowBody, error) {
	return []store.RowBody{{ID: ids[0],
		Body: []byte(`{"attributes":{"manifest":{"apiVersion":"batch/v1","kind":"CronJob"}}}`)}}, nil
}

func TestGetResource_CronJobIsUnknownUntilAccountIsIndexed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := &ApplicationsHandler{Cache: fakeCronJobCache{}, Index: inventory.New(inventory.Options{})}
		viewer := identity.Identity{Role: identity.RoleViewer}
		r, err := v.GetResource(admin.WithCaller(t.Context(), admin.Caller{Identity: viewer}),
			connect.NewRequest(&adminv1.GetResourceRequest{Account: "prod", Namespace: "shop", Kind: "cronJob",
				Name: "web"}))
		must.NoError(t, err)
		if got := r.Msg.GetResource(); got.GetHealth() != "unknown" || !strings.Contains(got.GetReason(), "Jobs") {
			t.Errorf("got %s: %q", got.GetHealth(), got.GetReason())
		}
	})
}
