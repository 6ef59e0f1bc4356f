package accounts_test

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRemoveExpired_WritesAuditEntry(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	r := startRegistryWithOptions(t, d, "b1", accounts.Options{DisconnectedRetention: time.Hour},
		(*accounts.Registry).SkipExpiryWarmup)
	d.Exec(t, `INSERT INTO fairlead_account (name, folded, declaration, facts, agent, last_seen, removing, revision)
 VALUES ('prod', 'prod', '{}', '{}', 'agent', 1, FALSE, 1)`)
	declare(t, r, prefixScope{"other"}, "prod") // The rejected declaration loads the row.
	must.NoError(t, r.RemoveExpired(t.Context()))
	must.NoError(t, r.RemoveExpired(t.Context()))
	if r.Has("prod") {
		t.Fatal("the account has not expired")
	}

	entries, err := d.Open(t).AuditEntries(t.Context(), store.AuditFilter{Target: "prod", Limit: 10})
	must.NoError(t, err)
	if len(entries) != 1 || entries[0].Action != "account.expire" {
		t.Errorf("got %+v, want one account.expire", entries)
	}
}
