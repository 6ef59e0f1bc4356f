package store_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRoleSync_IsAcquiredAndFinishedOnce(t *testing.T) {
	d := storetest.Migrated(t)
	s, ctx := d.Open(t), t.Context()
	must.NoError(t, s.CreateRoleSync(ctx, "expired"))
	d.Exec(t, "UPDATE fairlead_role_sync SET updated = 1")
	must.NoError(t, s.CreateRoleSync(ctx, "new"))
	var plugins sync.WaitGroup
	acquired := make([]string, 8)
	for i := range acquired {
		plugins.Go(func() {
			var err error
			if acquired[i], err = s.AcquireRoleSync(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	if plugins.Wait(); strings.Join(acquired, "") != "new" {
		t.Errorf("got the IDs %q, want one of the new sync", acquired)
	}
	must.NoError(t, s.UpdateRoleSync(ctx, "new", true, strings.Repeat("é", 2000)))
	must.NoError(t, s.UpdateRoleSync(ctx, "new", false, ""))
	if r, err := s.FindRoleSync(ctx, "new"); err != nil || r.State != store.RoleSyncFinished || r.Problem == "" {
		t.Errorf("got %+v, %v, want a failed sync", r, err)
	}
	must.NoError(t, s.DeleteRoleSync(ctx, "new"))
	for _, id := range []string{"new", "expired"} {
		if _, err := s.FindRoleSync(ctx, id); err == nil {
			t.Errorf("the sync %q still exists", id)
		}
	}
}
