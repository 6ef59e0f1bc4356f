package cache_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testInvalidBodies(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{MaxBodyBytes: 64 << 10})
	epoch := b.attach("a")
	good := string(renderBody("a", podKey("p"), "1"))
	edit := func(from, to string) *linkv1.Change {
		if !strings.Contains(good, from) {
			t.Fatalf("the body has no %s", from)
		}
		return putBodyChange(podKey("p"), strings.Replace(good, from, to, 1))
	}
	long, longKind, longKindReason := strings.Repeat("n", 340), strings.Repeat("K", 65), "longer than 64"
	if d.IsPostgres {
		long, longKind, longKindReason = strings.Repeat("n", 1100), strings.Repeat("K", 254), "is not a valid kind"
	}
	for _, c := range []struct {
		change *linkv1.Change
		reason string
	}{
		{putBodyChange(podKey("p"), ""), "not valid JSON"},
		{putBodyChange(podKey("p"), "[]"), "expected a JSON object"},
		{putBodyChange(podKey("p"), good+"x"), "not valid JSON"},
		{edit("web", "w\xffb"), "not valid UTF-8"},
		{putBodyChange(podKey("q"), good), `is "p", but the cache key has "q"`},
		{putBodyChange(newKey("pod", "other", "p"), good), `the cache key has "other"`},
		{putBodyChange(newKey("service", "web", "p"), good), `the cache key has "service"`},
		{putBodyChange(podKey("p"), string(renderBody("b", podKey("p"), "1"))), "the cache key has"},
		{edit(`"service":[]`, `"service":["kubernetes.v2:infrastructure:service:b:web:s"]`),
			"belongs to another account"},
		{edit(`"service":[]`, `"service":"x"`), "is not a list"},
		{edit(`"service":[]`, `"service":["x"]`), "does not belong to Clouddriver's"},
		{edit(`"app":"web"`, `"apps":"web"`), `moniker has unknown field "apps"`},
		{edit(`"sequence":3`, `"sequence":3.5`), "sequence is not a 32-bit integer"},
		{edit(`"id":`, `"ID":"x","id":`), `field "ID"`},
		{edit(`"ttlSeconds"`, `"id":"x","ttlSeconds"`), "duplicate field"},
		{edit(`"apiVersion":"v1",`, ``), `"apiVersion" is missing`},
		{edit(`"manifest":{`, `"manifest":[{`), "expected a JSON object"},
		{edit(`"manifest":{`, `"manifest":7,"manifest2":{`), "expected a JSON object"},
		{edit(`"metadata":{`, `"metadate":{`), "metadata is missing"},
		{edit(`"kind":"pod","metadata"`, `"kind":"Pods","metadata"`), `has kind "Pods"`},
		{edit(`"metadata":{"name":"p"`, `"metadata":{"name":"q"`), `name is "q"`},
		{edit(`"metadata":{"name":"p","namespace":"web"`, `"metadata":{"name":"p","namespace":"other"`),
			`namespace is "other"`},
		{edit(`"metadata":{`, `"metadata":{"labels":{"a":7},`), "not a string"},
		{edit(`"metadata":{`, `"metadata":{"ownerReferences":["x"],`), "expected a JSON object"},
		{edit(`"metadata":{`, `"metadata":{"creationTimestamp":"yesterday",`), "is not a valid timestamp"},
		{edit(`"x":"1"`, `"spec":"1"`), "spec is not an object"},
		{edit(`"x":"1"`, `"x":"\ud800"`), "unpaired surrogate"},
		{edit(`"x":"1"`, `"x":"\ud83d\u0041"`), "unpaired surrogate"},
		{edit(`"x":"1"`, `"`+strings.Repeat("x", limits.BodyNameBytes+1)+`":"1"`), "field name longer than"},
		{edit(`"x":"1"`, `"x":`+strings.Repeat("[", 600)+strings.Repeat("]", 600)), "nested deeper"},
		{edit(`"x":"1"`, `"x":`+strings.Repeat("9", 600)), "number longer than"},
		{edit(`"x":"1"`, `"x":"`+strings.Repeat("9", 70<<10)+`"`), "exceeds the limit of 65536 (cache.maximumBodyBytes)"},
		{putBodyChange(newKey("applications", "", "web"),
			strings.Replace(string(renderBody("a", newKey("applications", "", "web"), "")),
				`"name"`, `"kind"`, 1)), "is not valid for type applications"},
		{putBodyChange(newKey("", "web", "p"), good), "is not a valid kind"},
		{putBodyChange(newKey("pod; DROP", "web", "p"), good), "is not a valid kind"},
		{deleteRowChange(podKey(long)), "too long"},
		{putLinkChange(podKey("p"), podKey(long)), "too long"},
		{putLinkChange(podKey("p"), newKey(longKind, "", "x")), longKindReason},
		{putLinkChange(podKey(long), podKey("p")), "too long"},
		{putLinkChange(newKey("pod; DROP", "web", "p"), podKey("p")), "is not a valid kind"},
		{putLinkChange(podKey("p"), newKey("pod; DROP", "web", "p")), "is not a valid kind"},
		{edit(`"service":[]`, `"service":[7]`), "not a string"},
		{edit(`"metadata":{`, `"metadata":{"creationTimestamp":7,`), "not a string"},
		{edit(`"metadata":{"name":"p"`, `"metadata":{"name":7`), "not a string"},
		{edit(`"metadata":{`, `"metadata":{"uid":7,`), "not a string"},
		{edit(`"metadata":{`, `"metadata":{"resourceVersion":7,`), "not a string"},
		{edit(`"metadata":{`, `"metadata":{"generateName":7,`), "not a string"},
		{edit(`"metadata":{`, `"metadata":{"annotations":{"a":7},`), "not a string"},
		{edit(`"metadata":{`, `"metadata":{"ownerReferences":[{"name":7}],`), "not a string"},
		{edit(`"app":"web"`, `"app":7`), "not a string"},
		{edit(`"fullResourceName":"pod p"`, `"fullResourceName":7`), "not a string"},
		{edit(`"sequence":3`, `"sequence":2147483648`), "sequence is not a 32-bit integer"},
		{edit(`"moniker"`, `"other":1,"moniker"`), `unknown attribute "other"`},
		{edit(`"kind":"pod","manifest"`, `"kind":"job","manifest"`), `kind is "job"`},
		{edit(`3},"name":"p"`, `3},"name":"q"`), `name is "q"`},
		{edit(`"namespace":"web"},"id"`, `"namespace":"other"},"id"`), `namespace is "other"`},
		{edit(`"id":"`+rowID("a", podKey("p"))+`",`, ``), "body is missing"},
		{edit(`"relationships":{"pod":[],"service":[]},`, ``), "body is missing"},
		{putBodyChange(podKey("p"), "{"+good[strings.Index(good, `"id"`):]), "body is missing"},
		{&linkv1.Change{}, "not supported by this bridge"},
	} {
		r := b.write("a", epoch, putRowChange("a", podKey("good"), "1"), c.change)
		if r.Err != nil || len(r.Rejections) != 1 || !strings.Contains(r.Rejections[0].GetReason(), c.reason) {
			t.Errorf("%.200s\nended with %v, rejected %q, want %q", c.change, r.Err, rejectionReasons(r), c.reason)
		}
		if b.CountRows(t, "cats_v1_pod", "id LIKE '%:good'") != 1 {
			t.Fatal("the valid row of the same write was not stored")
		}
		b.mustWrite("a", epoch, deleteRowChange(podKey("good")))
	}
	if n := b.CountRows(t, "cats_v1_pod", "TRUE"); n != 0 {
		t.Errorf("%d rows were stored that should not be", n)
	}
	// A colon in a name becomes a semicolon in the ID, and the body may contain either.
	role := newKey("clusterRole", "", "system:node")
	b.mustWrite("a", epoch, putRowChange("a", role, "1"))
	if got := b.QueryStrings(t,
		"SELECT id FROM cats_v1_clusterRole"); got[0] != "kubernetes.v2:infrastructure:clusterRole:a::system;node" {
		t.Errorf("id %v", got)
	}
	entries, err := b.writer.Entries(t.Context(), "a", &linkv1.Group{Type: "clusterRole"})
	if err != nil || len(entries) != 1 ||
		entries[0].GetKey() != (cats.Key{Type: "clusterRole", Name: "system:node"}).Path() {
		t.Errorf("entries %v, %v", entries, err)
	}
}

func testCollationCollisions(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	epoch := b.attach("a")
	app := func(name string) *linkv1.Key { return newKey("applications", "", name) }
	if d.IsPostgres { // It compares exactly, and has longer keys.
		b.mustWrite("a", epoch, putRowChange("a", app("web"), ""), putRowChange("a", app("Web"), ""),
			putRowChange("a", app("wéb"), ""), putRowChange("a", app(strings.Repeat("w", 1000)), ""))
		b.mustWrite("a", epoch, deleteRowChange(app("WEB")))
		if n := b.CountRows(t, "cats_v1_applications", "TRUE"); n != 4 {
			t.Errorf("stored %d applications, want 4", n)
		}
		return
	}
	// Within one write, the first name in byte order is stored and the others are rejected.
	r := b.write("a", epoch, putRowChange("a", app("web"), ""), putRowChange("a", app("Web"), ""),
		putRowChange("a", app("wéb"), ""), putRowChange("a", app("else"), ""))
	if r.Err != nil || len(r.Rejections) != 2 {
		t.Fatalf("%v, %s", r.Err, rejectionReasons(r))
	}
	if got := b.QueryStrings(t,
		"SELECT JSON_VALUE(body, '$.attributes.name') FROM cats_v1_applications ORDER BY id"); !slices.Equal(got,
		[]string{"else", "Web"}) {
		t.Errorf("stored %v", got)
	}
	// In a later write, the existing row is kept.
	before := b.RowsChanged(t)
	if r := b.write("a", epoch, putRowChange("a", app("WEB"), "")); len(r.Rejections) != 1 || r.Rejections[0].GetKey() != "/WEB" {
		t.Errorf("%v, %s", r.Err, rejectionReasons(r))
	}
	b.mustWrite("a", epoch, deleteRowChange(app("web")))
	if n := b.RowsChanged(t) - before; n != 0 {
		t.Errorf("%d rows changed", n)
	}
	// One write can delete the existing row and store a colliding row.
	b.mustWrite("a", epoch, putRowChange("a", app("web"), ""), deleteRowChange(app("Web")))
	if got := b.QueryStrings(t, "SELECT id FROM cats_v1_applications WHERE id LIKE '%web'"); !slices.Equal(got,
		[]string{"kubernetes.v2:logical:applications:web"}) {
		t.Errorf("stored %v", got)
	}
	// An agent name that is equal only under the collation belongs to another account.
	b.Exec(t, `INSERT INTO cats_v1_applications (id, agent, body_hash, body, last_updated) VALUES ('kubernetes.v2:logical:applications:x', 'A/KubernetesCoreCachingAgent[1/1]', REPEAT('f', 64), '{}', 1)`)
	if entries, err := b.writer.Entries(t.Context(), "a", &linkv1.Group{Type: "applications"}); err != nil ||
		len(entries) != 2 {
		t.Errorf("entries %v, %v", entries, err)
	}
	if count, _, err := b.writer.Digest(t.Context(), "a", &linkv1.Group{Type: "applications"},
		cache.VerifyNever); err != nil || count != 2 {
		t.Errorf("digest counts %d, %v", count, err)
	}
	b.mustWrite("a", epoch, deleteRowChange(app("x")))
	if b.CountRows(t, "cats_v1_applications", "id LIKE '%:x'") != 1 {
		t.Error("another account's row was deleted")
	}
	if r := b.write("a", epoch, putRowChange("a", app("x"), "")); len(r.Rejections) != 1 {
		t.Errorf("written over another account's row: %v, %s", r.Err, rejectionReasons(r))
	}
}
