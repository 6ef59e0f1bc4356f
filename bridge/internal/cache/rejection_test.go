package cache_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func badBodies(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newBench(t, d, cache.Options{MaxBodyBytes: 64 << 10})
	epoch := b.attach("a")
	good := string(body("a", pod("p"), "1"))
	edit := func(from, to string) *linkv1.Change {
		if !strings.Contains(good, from) {
			t.Fatalf("the body has no %s", from)
		}
		return putBody(pod("p"), strings.Replace(good, from, to, 1))
	}
	long := strings.Repeat("n", 340)
	for _, c := range []struct {
		change *linkv1.Change
		reason string
	}{
		{putBody(pod("p"), ""), "not valid JSON"},
		{putBody(pod("p"), "[]"), "expected a JSON object"},
		{putBody(pod("p"), good+"x"), "not valid JSON"},
		{edit("web", "w\xffb"), "not valid UTF-8"},
		{putBody(pod("q"), good), `is "p", but the cache key has "q"`},
		{putBody(key("pod", "other", "p"), good), `the cache key has "other"`},
		{putBody(key("service", "web", "p"), good), `the cache key has "service"`},
		{putBody(pod("p"), string(body("b", pod("p"), "1"))), "the cache key has"},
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
		{edit(`"x":"1"`, `"`+strings.Repeat("x", 41_000)+`":"1"`), "field name longer than"},
		{edit(`"x":"1"`, `"x":`+strings.Repeat("[", 600)+strings.Repeat("]", 600)), "nested deeper"},
		{edit(`"x":"1"`, `"x":`+strings.Repeat("9", 600)), "number longer than"},
		{edit(`"x":"1"`, `"x":"`+strings.Repeat("9", 70<<10)+`"`), "exceeds the limit of 65536 (cache.maximumBodyBytes)"},
		{putBody(key("applications", "", "web"), strings.Replace(string(body("a", key("applications", "", "web"), "")),
			`"name"`, `"kind"`, 1)), "is not valid for type applications"},
		{putBody(key("", "web", "p"), good), "is not a valid kind"},
		{putBody(key("pod; DROP", "web", "p"), good), "is not a valid kind"},
		{remove(pod(long)), "too long"},
		{connect(pod("p"), pod(long)), "too long"},
		{connect(pod("p"), key(strings.Repeat("K", 65), "", "x")), "longer than 64"},
		{&linkv1.Change{}, "not supported by this bridge"},
	} {
		r := b.write("a", epoch, put("a", pod("good"), "1"), c.change)
		if r.Err != nil || len(r.Rejected) != 1 || !strings.Contains(r.Rejected[0].GetReason(), c.reason) {
			t.Errorf("%.200s\nended with %v, rejected %q, want %q", c.change, r.Err, reasons(r), c.reason)
		}
		if b.Count(t, "cats_v1_pod", "id LIKE '%:good'") != 1 {
			t.Fatal("the valid row of the same write was not stored")
		}
		b.mustWrite("a", epoch, remove(pod("good")))
	}
	if n := b.Count(t, "cats_v1_pod", "TRUE"); n != 0 {
		t.Errorf("%d rows were stored that should not be", n)
	}
	// A colon in a name is a semicolon in its id, and either may be in the body.
	role := key("clusterRole", "", "system:node")
	b.mustWrite("a", epoch, put("a", role, "1"))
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

func folding(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newBench(t, d, cache.Options{})
	epoch := b.attach("a")
	app := func(name string) *linkv1.Key { return key("applications", "", name) }
	// Together: the first in byte order is stored, the others are reported.
	r := b.write("a", epoch, put("a", app("web"), ""), put("a", app("Web"), ""), put("a", app("wéb"), ""),
		put("a", app("else"), ""))
	if r.Err != nil || len(r.Rejected) != 2 {
		t.Fatalf("%v, %s", r.Err, reasons(r))
	}
	if got := b.QueryStrings(t,
		"SELECT JSON_VALUE(body, '$.attributes.name') FROM cats_v1_applications ORDER BY id"); !slices.Equal(got,
		[]string{"else", "Web"}) {
		t.Errorf("stored %v", got)
	}
	// One after the other: what is there stays as it is.
	before := b.RowsChanged(t)
	if r := b.write("a", epoch, put("a", app("WEB"), "")); len(r.Rejected) != 1 || r.Rejected[0].GetKey() != "/WEB" {
		t.Errorf("%v, %s", r.Err, reasons(r))
	}
	b.mustWrite("a", epoch, remove(app("web")))
	if n := b.RowsChanged(t) - before; n != 0 {
		t.Errorf("%d rows changed", n)
	}
	// When the first goes, another one can come in the same write.
	b.mustWrite("a", epoch, put("a", app("web"), ""), remove(app("Web")))
	if got := b.QueryStrings(t, "SELECT id FROM cats_v1_applications WHERE id LIKE '%web'"); !slices.Equal(got,
		[]string{"kubernetes.v2:logical:applications:web"}) {
		t.Errorf("stored %v", got)
	}
	// Agents whose names fold to ours are not ours.
	b.Exec(t, `INSERT INTO cats_v1_applications (id, agent, body_hash, body, last_updated) VALUES ('kubernetes.v2:logical:applications:x', 'A/KubernetesCoreCachingAgent[1/1]', REPEAT('f', 64), '{}', 1)`)
	if entries, err := b.writer.Entries(t.Context(), "a", &linkv1.Group{Type: "applications"}); err != nil ||
		len(entries) != 2 {
		t.Errorf("entries %v, %v", entries, err)
	}
	if count, _, err := b.writer.Digest(t.Context(), "a", &linkv1.Group{Type: "applications"},
		cache.VerifyRateLimited); err != nil || count != 2 {
		t.Errorf("digest counts %d, %v", count, err)
	}
	b.mustWrite("a", epoch, remove(app("x")))
	if b.Count(t, "cats_v1_applications", "id LIKE '%:x'") != 1 {
		t.Error("another account's row was deleted")
	}
	if r := b.write("a", epoch, put("a", app("x"), "")); len(r.Rejected) != 1 {
		t.Errorf("written over another account's row: %v, %s", r.Err, reasons(r))
	}
}
