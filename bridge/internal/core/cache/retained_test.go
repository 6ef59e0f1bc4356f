package cache_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRetainedRows_StayUntilTheirNamespaceIsPolled(t *testing.T) {
	d := storetest.Migrated(t)
	b := newFixture(t, d, cache.Options{})
	epoch := b.attach("prod")
	for _, namespace := range []string{"web", "db"} {
		owner := newKey("replicaSet", namespace, "deleted")
		pod := newKey("pod", namespace, "p")
		b.mustWrite("prod", epoch, putRowChange("prod", owner, "1"), putRowChange("prod", pod, "1"),
			putLinkChange(owner, pod))
	}
	d.Exec(t, `INSERT INTO fairlead_return VALUES ('prod', 'release', 'preparing', '', 1)`)
	must.NoError(t, b.writer.RetainRows(t.Context(), "prod"))

	var state cache.RetainedSweep
	expectAfterSweep := func(namespaces int) {
		t.Helper()
		var err error
		state, err = b.writer.SweepRetainedRows(t.Context(), store.Fence{Account: "prod", Epoch: epoch + 1}, state)
		must.NoError(t, err)
		for _, table := range []string{"cats_v1_replicaSet", "cats_v1_replicaSet_rel"} {
			if n := d.CountRows(t, table, "TRUE"); n != namespaces {
				t.Fatalf("%s has %d rows, want %d", table, n, namespaces)
			}
		}
		if state.IsComplete != (namespaces == 0) {
			t.Fatalf("got %+v with %d retained namespaces", state, namespaces)
		}
	}

	expectAfterSweep(2)
	for i, namespace := range []string{"web", "db"} {
		d.Exec(t, fmt.Sprintf(`INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated)
 VALUES ('kubernetes.v2:infrastructure:pod:prod:%s:p', 'prod/KubernetesCoreCachingAgent[%d/2]', 'ab', '{}', 1)`, namespace, i+1))
		expectAfterSweep(2 - i) // The poll may still be writing.
		expectAfterSweep(1 - i)
	}
	if n := d.CountRows(t, "cats_v1_pod", "TRUE"); n != 2 {
		t.Errorf("got %d pods, want the 2 polled rows", n)
	}
}

func TestLinkPolledRows_KeepsRelationshipsOfReplacedBodies(t *testing.T) {
	d := storetest.Migrated(t)
	b := newFixture(t, d, cache.Options{})
	epoch := b.attach("prod")
	owner := newKey("replicaSet", "web", "r")
	b.mustWrite("prod", epoch, putRowChange("prod", owner, "1"),
		putRowChange("prod", newKey("applications", "", "shop"), ""))
	d.Exec(t, `UPDATE cats_v1_applications
 SET body = '{"relationships":{"replicaSet":["kubernetes.v2:infrastructure:replicaSet:prod:web:r"]}}'`)
	d.Exec(t, `UPDATE cats_v1_replicaSet SET body = '{"relationships":{"pod":["kubernetes.v2:infrastructure:pod:prod:web:p"]}}'`)
	fences, err := d.Open(t).Fences(t.Context())
	must.NoError(t, err)

	must.NoError(t, b.writer.LinkPolledRows(t.Context(), fences["prod"]))
	for _, table := range []string{"cats_v1_applications_rel", "cats_v1_replicaSet_rel"} {
		if n := d.CountRows(t, table, "TRUE"); n != 1 {
			t.Errorf("%s has %d links, want 1", table, n)
		}
	}

	b.mustWrite("prod", epoch, putLinkChange(owner, newKey("pod", "web", "p")))
	if n := d.CountRows(t, "cats_v1_replicaSet_rel", "TRUE"); n != 1 {
		t.Errorf("the agent's link did not replace the polled relationship: got %d links", n)
	}
}

// testRetainedCustomKinds polls a namespace in two steps, because a custom kind has its own caching agent.
func testRetainedCustomKinds(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	app, pod, route := newKey("applications", "", "shop"), podKey("p"), newKey("Route.example.com", "web", "r")
	b.mustWrite("a", b.attach("a"), putRowChange("a", app, ""), putRowChange("a", pod, "1"),
		putRowChange("a", route, "1"), putLinkChange(app, pod), putLinkChange(app, route), putLinkChange(pod, route))
	d.Exec(t, `INSERT INTO cats_v1_pod_rel (uuid, id, rel_id, rel_agent, rel_type, last_updated)
 SELECT REPEAT('P', 26), id, rel_id, rel_agent, rel_type, 1 FROM cats_v1_pod_rel`)
	d.Exec(t, `INSERT INTO fairlead_return VALUES ('a', 'release', 'preparing', '', 1)`)
	must.NoError(t, b.writer.RetainRows(t.Context(), "a"))

	for i, step := range []struct {
		polledTable                                      string
		applications, applicationLinks, routes, podLinks int
	}{
		{polledTable: "cats_v1_pod", applications: 1, applicationLinks: 1, routes: 1, podLinks: 2},
		{polledTable: "cats_v1_Route_example_com", applicationLinks: 1, routes: 1, podLinks: 1},
	} {
		d.Exec(t, "UPDATE "+step.polledTable+" SET body_hash = 'ab'")
		_, err := b.writer.SweepRetainedRows(t.Context(), store.Fence{Account: "a", Epoch: 2},
			cache.RetainedSweep{PolledRows: i + 1})
		must.NoError(t, err)
		for table, want := range map[string]int{
			"cats_v1_applications": step.applications, "cats_v1_applications_rel": step.applicationLinks,
			"cats_v1_Route_example_com": step.routes, "cats_v1_pod_rel": step.podLinks,
		} {
			if n := d.CountRows(t, table, "TRUE"); n != want {
				t.Errorf("after a poll of %s: %s has %d rows, want %d", step.polledTable, table, n, want)
			}
		}
	}
}

func testPolledRelationships(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	fence := store.Fence{Account: "a", HolderInstance: "instance", Epoch: b.attach("a")}
	must.NoError(t, b.writer.LinkPolledRows(t.Context(), fence)) // A new installation has no tables.

	app, owner, pod := newKey("applications", "", "shop"), newKey("replicaSet", "web", "r"), podKey("p")
	b.mustWrite("a", fence.Epoch, putRowChange("a", app, ""), putRowChange("a", owner, "1"),
		putRowChange("a", pod, "1"))
	relate := func(from, to *linkv1.Key) {
		d.Exec(t, "UPDATE cats_v1_"+from.GetType()+" SET body = ?", fmt.Sprintf(
			`{"relationships":{"applications":[%q],%q:["invalid",%q]}}`, rowID("a", app), to.GetType(), rowID("a", to)))
	}
	expectLinks := func(description string, want ...string) {
		t.Helper()
		must.NoError(t, b.writer.LinkPolledRows(t.Context(), fence))
		expectEqual(t, description, d.QueryStrings(t,
			"SELECT rel_id FROM cats_v1_replicaSet_rel UNION ALL SELECT rel_id FROM cats_v1_pod_rel"), want)
	}
	relate(owner, pod)
	relate(pod, owner)
	expectLinks("links of an account that was not polled")
	relate(app, owner)
	expectLinks("links of a polled account", rowID("a", pod))
}

func testDetach(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	invariant.Fencing(t)
	b := newFixture(t, d, cache.Options{})
	for name, detach := range map[string]func(context.Context, string) error{
		"streaming": b.writer.RetainRows, "polling": cache.Discard{Store: b.store}.RetainRows,
	} {
		epoch := b.attach(name)
		must.NoError(t, detach(t.Context(), name))
		if err := b.write(name, epoch, putRowChange(name, podKey("p"), "1")).Err; !errors.Is(err, cache.ErrFenced) {
			t.Errorf("%s: got %v for a later write, want ErrFenced", name, err)
		}
	}
}
