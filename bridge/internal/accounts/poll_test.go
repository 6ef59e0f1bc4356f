package accounts_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testStaleEntryIsReplaced(t *testing.T, d *storetest.DB) {
	r := startRegistry(t, d, "b", nil)
	declare(t, r, prefixScope{""}, "a")
	must.NoError(t, r.SetFacts(t.Context(), &linkv1.Facts{Account: "a", ServerVersion: "now"}))
	must.NoError(t, r.Refresh(t.Context()))
	r.PutStaleFacts("a", &linkv1.Facts{Account: "a", ServerVersion: "before"})
	must.NoError(t, r.Refresh(t.Context()))
	if a, _ := r.Get("a"); a.Facts.GetServerVersion() != "now" {
		t.Errorf("the registry kept the stale facts %s", a.Facts)
	}
}
