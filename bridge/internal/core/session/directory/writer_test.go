package directory

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDirectory_PublishesSessionWhileAnotherCannotEnd(t *testing.T) {
	t.Parallel()
	db := storetest.Migrated(t)
	d := New(Options{Store: db.Open(t), BridgeName: "b", Log: slog.New(slog.DiscardHandler)})
	connect := func(id, account string) {
		d.AddSession(id, &linkv1.Agent{Name: id}, identity.Identity{}, func(string) {})
		d.AddSessionAccount(id, account)
	}
	connect("old", "x")
	must.NoError(t, d.writeRows(t.Context()))

	db.Exec(t, "ALTER TABLE fairlead_account RENAME TO unavailable") // Like a locked row, but without the wait.
	d.RemoveSession("old")
	connect("new", "y")
	for range 2 {
		if err := d.writeRows(t.Context()); err == nil {
			t.Fatal("the old session ended without its account")
		}
	}
	if rows := storedRows(t, db); !slices.Contains(rows, "new y") {
		t.Errorf("got the rows %q, want the new session", rows)
	}

	db.Exec(t, "ALTER TABLE unavailable RENAME TO fairlead_account")
	must.NoError(t, d.writeRows(t.Context()))
	if rows := storedRows(t, db); !slices.Equal(rows, []string{"new", "new y"}) {
		t.Errorf("got the rows %q, want only the new session", rows)
	}
}
