package cache_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// The plugin computes the same slots for the scopes "web" and "shop" (FastReadsTest.java).
const webSlot, shopSlot = "81", "162"

// checkChangedSlots checks which revisions of the account "prod" an action changes.
func (b *fixture) checkChangedSlots(name string, action func(), want ...string) {
	b.t.Helper()
	b.Exec(b.t, "UPDATE fairlead_cache_revision SET revision = -1")
	action()
	got := b.QueryStrings(b.t,
		"SELECT slot FROM fairlead_cache_revision WHERE account = 'prod' AND revision <> -1 ORDER BY slot")
	if !slices.Equal(got, want) {
		b.t.Errorf("%s changed the slots %v, want %v", name, got, want)
	}
}

func testRevisions(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	epoch := b.attach("prod")
	pod, cluster, application := podKey("a"), newKey("clusters", "shop", "c"), newKey("applications", "", "shop")
	write := func(change *linkv1.Change) func() { return func() { b.mustWrite("prod", epoch, change) } }
	b.checkChangedSlots("a new pod", write(putRowChange("prod", pod, "1")), webSlot)
	b.checkChangedSlots("a changed pod", write(putRowChange("prod", pod, "2")), webSlot)
	b.checkChangedSlots("a policy", write(putRowChange("prod", newKey("networkPolicy", "web", "a"), "")),
		webSlot, "1026")
	b.checkChangedSlots("an application", write(putRowChange("prod", application, "")))
	b.checkChangedSlots("a new cluster", write(putRowChange("prod", cluster, "")), shopSlot, "1025")
	b.checkChangedSlots("a new link", write(putLinkChange(cluster, pod)), shopSlot)
	b.checkChangedSlots("a swept link", func() {
		_, err := b.writer.Sweep(t.Context(), store.Fence{Account: "prod", HolderInstance: "instance", Epoch: epoch},
			&linkv1.Group{Type: "clusters", RelType: "pod"}, b.QueryStrings(t, "SELECT uuid FROM cats_v1_clusters_rel"))
		must.NoError(t, err)
	}, "1024")
	b.checkChangedSlots("a deleted link", write(deleteLinkChange(cluster, pod)), shopSlot)
	b.checkChangedSlots("a deleted cluster", write(deleteRowChange(cluster)), shopSlot, "1025")
	b.checkChangedSlots("a fenced write", func() { b.write("prod", epoch+1, deleteRowChange(pod)) })

	b.mustWrite("other", b.attach("other"), putRowChange("other", pod, ""))
	_, err := b.store.AttachUnlessHeld(t.Context(),
		store.AttachRequest{Account: "polled", Instance: "instance", IsPolling: true})
	must.NoError(t, err)
	_, err = b.writer.RemoveAccount(t.Context(), "prod")
	must.NoError(t, err)
	for _, rows := range []string{"fairlead_cache_revision", "fairlead_fence WHERE tracked_epoch = epoch"} {
		if got := b.QueryStrings(t, "SELECT account FROM "+rows); !slices.Equal(got, []string{"other"}) {
			t.Errorf("%s has the accounts %v, want only the attached one", rows, got)
		}
	}
}

func testIndexValues(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	backfill := func() { must.NoError(t, b.writer.Backfill(t.Context())) }
	b.checkChangedSlots("a backfill without tables", backfill)
	for _, account := range []string{"older", "prod"} {
		epoch := b.attach(account)
		for _, application := range []string{"shop", "café", strings.Repeat("a", 250)} {
			b.mustWrite(account, epoch, putRowChange(account, newKey("clusters", application, "c"), ""))
		}
	}
	check := func(want ...string) {
		t.Helper()
		got := b.QueryStrings(t,
			"SELECT CONCAT(application, ' ', id) FROM cats_v1_clusters WHERE application IS NOT NULL ORDER BY id")
		if !slices.Equal(got, want) {
			t.Errorf("the indexed rows are %q, want %q", got, want)
		}
	}
	const prefix = "fairlead:shop kubernetes.v2:logical:clusters:"
	check(prefix+"older:shop:c", prefix+"prod:shop:c")

	// An older bridge writes no values, and attaches an account without tracking its epoch.
	b.Exec(t, "UPDATE cats_v1_clusters SET application = NULL")
	b.Exec(t, "UPDATE fairlead_fence SET epoch = epoch + 1 WHERE account = 'older'")
	b.checkChangedSlots("a backfill", backfill, "1025")
	check(prefix + "prod:shop:c")
	b.checkChangedSlots("a second backfill", backfill)
}

func TestPostgres_SharesRevisionsWithReadersOfTheCache(t *testing.T) {
	d := storetest.StartPostgres(t).NewDatabase(t)
	b := newFixture(t, d, cache.Options{})
	reader, outsider := d.NewPostgresUser(t, "cache_reader"), d.NewPostgresUser(t, "cache_outsider")
	d.Exec(t, "CREATE ROLE cache_readers ROLE cache_reader")
	d.Exec(t, "GRANT SELECT ON cats_v1_resource_template TO cache_readers")
	must.NoError(t, b.writer.Backfill(t.Context()))
	for dsn, wantAccess := range map[string]bool{reader: true, outsider: false} {
		db, err := testdb.Open(dsn)
		must.NoError(t, err)
		_, err = db.ExecContext(t.Context(),
			"SELECT f.account, f.epoch, f.tracked_epoch, r.* FROM fairlead_fence f, fairlead_cache_revision r")
		if (err == nil) != wantAccess {
			t.Errorf("reading revisions returned %v, want access: %t", err, wantAccess)
		}
		must.NoError(t, db.Close())
	}
	d.Exec(t, "DROP ROLE cache_reader") // A grant to the member would prevent this.
}
