package session_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The tests in this file restore a backup that is older than an account, and that omits the cache tables. The account's
// cached rows are then all that is left of it.

// restoredAccount has the name of the account in the golden files of package cats.
const restoredAccount = "demo-stock"

// startCachedAccount starts a bridge, and an agent that has cached one application.
func startCachedAccount(t *testing.T, d *storetest.DB) (*fixture, *fakeAgent) {
	t.Helper()
	// Frequent checks would recreate the fence before the account is admitted again.
	w := newFixtureWith(t, d, "b", cache.Options{}, func(c *session.Config) { c.CacheCheckInterval = time.Hour })
	a := w.connect("i", restoredAccount)
	changes, err := cats.NewInventory(restoredAccount, cats.Options{}).Put(newWorkload("own", 0)[0])
	must.NoError(t, err)
	a.openOperations()
	inventory := a.openInventory()
	inventory.mustSend(&linkv1.InventoryUp{
		Account: restoredAccount, Epoch: a.awaitAttached(restoredAccount).GetEpoch(), Seq: 1,
		Step: &linkv1.InventoryUp_Batch{Batch: &linkv1.Batch{Changes: catslink.ChangesToProto(changes)}},
	})
	must.ReceiveFirst(t, waitTimeout, "the acknowledgment", inventory.down, isAckFor(1))
	if n := d.CountRows(t, "cats_v1_applications", "TRUE"); n != 1 {
		t.Fatalf("%d applications are cached, want 1", n)
	}
	return w, a
}

func restoreBackupWithoutAccounts(t *testing.T, d *storetest.DB) {
	t.Helper()
	d.ExecAndLog(t, "DELETE FROM fairlead_fence; DELETE FROM fairlead_account")
}

// restoreWhileDisconnected ends the agent's session, and returns when the bridge has noticed the restore.
func (a *fakeAgent) restoreWhileDisconnected() {
	a.t.Helper()
	a.disconnect()
	a.w.waitFor("the session has ended", func() bool { return len(a.w.service.Sessions()) == 0 })
	restoreBackupWithoutAccounts(a.t, a.w.db)
	a.w.waitFor("the account is unknown", func() bool { return !a.w.registry.Has(restoredAccount) })
}

// awaitVerdict returns the next verdict on the agent's only account.
func (a *fakeAgent) awaitVerdict() *linkv1.AccountVerdict {
	a.t.Helper()
	return a.awaitFrame("a verdict", func(f *linkv1.SessionDown) bool { return f.GetVerdict() != nil }).GetVerdict()
}

// expectReadmission waits until the account is stored and attached again.
func (a *fakeAgent) expectReadmission() {
	a.t.Helper()
	a.awaitFrame("attached", func(f *linkv1.SessionDown) bool {
		if verdict := f.GetVerdict(); verdict != nil && !verdict.GetAccepted() {
			a.t.Fatalf("the account was rejected: %s", verdict.GetReason())
		}
		return f.GetAttached() != nil
	})
	a.w.waitFor("the account is stored again", func() bool {
		return a.w.db.CountRows(a.t, "fairlead_account", "name = ?", restoredAccount) == 1
	})
	if !a.w.registry.BuiltIn().IsTentative(store.ReservationKey{Name: restoredAccount}) {
		a.t.Error("cached rows gave the agent a reservation of the name")
	}
}

func testReadmitsConnectedAgent(t *testing.T, d *storetest.DB) {
	_, a := startCachedAccount(t, d)
	restoreBackupWithoutAccounts(t, d)
	a.expectReadmission()
}

func testReadmitsReconnectingAgent(t *testing.T, d *storetest.DB) {
	w, a := startCachedAccount(t, d)
	a.restoreWhileDisconnected()
	w.connect("i", restoredAccount).expectReadmission()
}

func testReadmitsAfterBridgeRestart(t *testing.T, d *storetest.DB) {
	t.Run("first bridge", func(t *testing.T) { startCachedAccount(t, d) })
	restoreBackupWithoutAccounts(t, d)
	newFixture(t, d, "b", cache.Options{}).connect("restarted", restoredAccount).expectReadmission()
}

// testRestoreProtectsBuiltInAccount adds one row of each real Clouddriver release to the agent's own rows.
func testRestoreProtectsBuiltInAccount(t *testing.T, d *storetest.DB) {
	w, a := startCachedAccount(t, d)
	a.restoreWhileDisconnected()
	files, err := filepath.Glob("../../../../proto/cats/testdata/golden/*/" + restoredAccount + ".jsonl")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no golden files: %v", err)
	}
	for _, file := range files {
		golden, err := os.ReadFile(file)
		must.NoError(t, err)
		var row struct{ Table, ID, Agent, Hash, Body string }
		for rows := json.NewDecoder(bytes.NewReader(golden)); row.Table != "cats_v1_applications"; {
			must.NoError(t, rows.Decode(&row))
		}
		d.Exec(t, "INSERT INTO cats_v1_applications (id, agent, body_hash, body, last_updated) VALUES (?, ?, ?, ?, 1)",
			row.ID, row.Agent, row.Hash, row.Body)
		if w.connect("i", restoredAccount).awaitVerdict().GetAccepted() {
			t.Fatalf("%s: an agent took the name of a built-in account", file)
		}
		d.Exec(t, "DELETE FROM cats_v1_applications WHERE id = ?", row.ID)
	}
	w.connect("i", restoredAccount).expectReadmission()
}
