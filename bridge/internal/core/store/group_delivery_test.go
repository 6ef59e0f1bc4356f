package store_test

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func testGroupDelivery(t *testing.T, d *storetest.DB) {
	s, ctx, seen := d.Open(t), t.Context(), map[string]bool{"": true}
	expectNewRevision := func(err error) {
		t.Helper()
		must.NoError(t, err)
		revisions, err := s.GroupDeliveryRevisions(ctx)
		if err != nil || seen[revisions["shops"]] {
			t.Errorf("got %v, %v, want a new revision", revisions, err)
		}
		seen[revisions["shops"]] = true
	}
	expectSizes := func(err error, content, objects int) {
		t.Helper()
		must.NoError(t, err)
		got, err := s.FindGroupDelivery(ctx, "shops")
		if err != nil || len(got.Content) != content || len(got.Objects) != objects {
			t.Errorf("got %+v, %v, want %d bytes and %d objects", got, err, content, objects)
		}
	}
	appendByte := func() error {
		return s.UpdateGroupState(ctx, "shops", nil, func(row *store.GroupDelivery) error {
			row.Content = append(row.Content, 'x')
			return nil
		})
	}
	expectNewRevision(storetest.PutGroupObject(ctx, s,
		store.GroupObject{Group: "shops", Object: "a", EncryptedManifest: []byte{1}}))
	for _, change := range []string{"scaled = 0", "stale = 1", "told = 1"} { // An older bridge writes only the object.
		d.Exec(t, "UPDATE fairlead_group_object SET "+change)
		expectNewRevision(nil)
	}
	var bridges errgroup.Group
	for range 20 {
		bridges.Go(appendByte)
	}
	expectNewRevision(bridges.Wait())
	expectNewRevision(appendByte())
	expectSizes(s.PruneGroupObjects(ctx, -time.Hour, 10, "shops"), 21, 1)
	expectSizes(s.PruneGroupObjects(ctx, -time.Hour, 10), 0, 0)
	must.NoError(t, appendByte())
	expectSizes(s.CreateGroup(ctx, store.Group{Name: "shops", Definition: "{}"}), 0, 0)
}

func testGroupStateBatches(t *testing.T, d *storetest.DB) {
	proxy := d.NewFaultProxy(t)
	s, keys := proxy.DB.Open(t), make([]string, 500)
	for i := range keys {
		keys[i] = fmt.Sprint("configmap/n/", i)
	}
	// write stores the first objects, and deletes the others.
	write := func(count int, manifest []byte) error {
		return s.UpdateGroupState(t.Context(), "shops", keys, func(state *store.GroupDelivery) error {
			clear(state.Objects)
			for _, key := range keys[:count] {
				state.Objects[key] = store.GroupObject{EncryptedManifest: manifest, Replicas: new(int32(count))}
			}
			return nil
		})
	}
	for _, c := range []struct{ count, size int }{{500, 1000}, {499, 1000}, {5, 1 << 20}, {0, 0}} {
		before := len(proxy.Statements())
		must.NoError(t, write(c.count, make([]byte, c.size)))
		if n := len(proxy.Statements()) - before; n == 0 || n > 30 {
			t.Errorf("%+v: got %d statements, want 1 to 30", c, n)
		}
		all := d.CountRows(t, "fairlead_group_object", "TRUE")
		if n := d.CountRows(t, "fairlead_group_object", "scaled = ?", c.count); n != c.count || n != all {
			t.Errorf("%+v: %d of %d rows are current", c, n, all)
		}
	}
}
