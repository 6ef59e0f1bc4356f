package cats

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// newManifest builds an object from JSON fragments: newManifest(t, "apps/v1", "ReplicaSet", "ns/name", `{"spec":…}`).
func newManifest(t testing.TB, apiVersion, kind, path string, fragments ...string) map[string]any {
	t.Helper()
	namespace, name, _ := strings.Cut(path, "/")
	metadata := map[string]any{"name": name}
	if namespace != "" {
		metadata["namespace"] = namespace
	}
	object := map[string]any{"apiVersion": apiVersion, "kind": kind, "metadata": metadata}
	for _, m := range fragments {
		for k, v := range decodeObject(t, []byte(m)) {
			if fields, ok := v.(map[string]any); ok && k == "metadata" {
				for field, value := range fields {
					metadata[field] = value
				}
				continue
			}
			object[k] = v
		}
	}
	return object
}

func mustPut(t testing.TB, inv *Inventory, object map[string]any) []string {
	t.Helper()
	changes, err := inv.Put(object)
	if err != nil {
		t.Fatal(err)
	}
	return describeChanges(changes)
}

// describeChanges returns the sorted descriptions of changes, without their bodies.
func describeChanges(changes []Change) []string {
	var out []string
	for _, c := range changes {
		out = append(out, c.String())
	}
	slices.Sort(out)
	return out
}

func expectChanges(t testing.TB, got []string, want ...string) {
	t.Helper()
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("changes are\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
}

const ownedByWeb = `{"metadata":{"ownerReferences":[{"apiVersion":"apps/v1","kind":"ReplicaSet","name":"web-7d"}]}}`

func TestInventory_LogicalRowsFollowTheirMembers(t *testing.T) {
	inv := NewInventory("a", Options{})
	expectChanges(t, mustPut(t, inv, newManifest(t, "apps/v1", "Deployment", "ns/web")),
		"put row applications web", "put row clusters web/web", "put row deployment ns/web",
		"put link applications web -> clusters web/web", "put link applications web -> deployment ns/web",
		"put link clusters web/web -> deployment ns/web")
	expectChanges(t, mustPut(t, inv, newManifest(t, "apps/v1", "StatefulSet", "ns/web")),
		"put row statefulSet ns/web",
		"put link applications web -> statefulSet ns/web", "put link clusters web/web -> statefulSet ns/web")
	expectChanges(t, describeChanges(inv.Delete(Key{typeDeployment, "ns", "web"})),
		"delete row deployment ns/web",
		"delete link applications web -> deployment ns/web", "delete link clusters web/web -> deployment ns/web")
	expectChanges(t, mustPut(t, inv, newManifest(t, "apps/v1", "StatefulSet", "ns/web",
		`{"metadata":{"annotations":{"moniker.spinnaker.io/application":"shop"}}}`)),
		"put row applications shop", "put row clusters shop/web", "put row statefulSet ns/web",
		"delete row applications web", "delete row clusters web/web",
		"put link applications shop -> clusters shop/web", "put link applications shop -> statefulSet ns/web",
		"put link clusters shop/web -> statefulSet ns/web",
		"delete link applications web -> clusters web/web", "delete link applications web -> statefulSet ns/web",
		"delete link clusters web/web -> statefulSet ns/web")
	expectChanges(t, describeChanges(inv.Delete(Key{typeStatefulSet, "ns", "web"})),
		"delete row applications shop", "delete row clusters shop/web", "delete row statefulSet ns/web",
		"delete link applications shop -> clusters shop/web", "delete link applications shop -> statefulSet ns/web",
		"delete link clusters shop/web -> statefulSet ns/web")
}

func TestInventory_OwnerLinkRequiresBothRows(t *testing.T) {
	inv := NewInventory("a", Options{})
	owned := newManifest(t, "v1", "Pod", "ns/p", ownedByWeb)
	expectChanges(t, mustPut(t, inv, owned), "put row pod ns/p")
	got := mustPut(t, inv, newManifest(t, "apps/v1", "ReplicaSet", "ns/web-7d"))
	if !slices.Contains(got, "put link replicaSet ns/web-7d -> pod ns/p") {
		t.Errorf("the owner's arrival gives %v", got)
	}
	got = describeChanges(inv.Delete(Key{typeReplicaSet, "ns", "web-7d"}))
	if !slices.Contains(got, "delete link replicaSet ns/web-7d -> pod ns/p") {
		t.Errorf("the owner's departure gives %v", got)
	}
	expectChanges(t, describeChanges(inv.Delete(Key{typePod, "ns", "p"})), "delete row pod ns/p")
}

func TestPut_PodUpdateWritesOnlyItsRow(t *testing.T) {
	inv := NewInventory("a", Options{})
	mustPut(t, inv, newManifest(t, "apps/v1", "ReplicaSet", "ns/web-7d"))
	mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p", ownedByWeb))
	expectChanges(t, mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p", ownedByWeb, `{"status":{"phase":"Running"}}`)),
		"put row pod ns/p")
	expectChanges(t, mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p", ownedByWeb, `{"status":{"phase":"Running"}}`)))
}

func TestPut_LinksServiceToSelectedReplicaSets(t *testing.T) {
	inv := NewInventory("a", Options{})
	template := func(labels string) string { return `{"spec":{"template":{"metadata":{"labels":` + labels + `}}}}` }
	mustPut(t, inv, newManifest(t, "apps/v1", "ReplicaSet", "ns/x", template(`{"app":"x","tier":"back"}`)))
	mustPut(t, inv, newManifest(t, "apps/v1", "ReplicaSet", "ns/y", template(`{"app":"y","tier":"back"}`)))
	mustPut(t, inv, newManifest(t, "apps/v1", "ReplicaSet", "other/x", template(`{"app":"x","tier":"back"}`)))
	selecting := func(selector string) []string {
		all := mustPut(t, inv, newManifest(t, "v1", "Service", "ns/s", `{"spec":{"selector":`+selector+`}}`))
		return slices.DeleteFunc(all, func(l string) bool {
			return strings.Contains(l, "row") || strings.Contains(l, "applications")
		})
	}
	bothDirections := func(verb, rs string) []string {
		return []string{verb + " link service ns/s -> replicaSet " + rs, verb + " link replicaSet " + rs +
			" -> service ns/s"}
	}
	expectChanges(t, selecting(`{"app":"x"}`), bothDirections("put", "ns/x")...)
	expectChanges(t, selecting(`{"tier":"back"}`), bothDirections("put", "ns/y")...)
	expectChanges(t, selecting(`{"app":"y","tier":"back"}`), bothDirections("delete", "ns/x")...)
	expectChanges(t, selecting(`{"app":"y","tier":"front"}`), bothDirections("delete", "ns/y")...)
	expectChanges(t, selecting(`{}`))
}

func TestParse_ReadsAllIngressBackendFormats(t *testing.T) {
	for shape, want := range map[string]string{
		`{"defaultBackend":{"service":{"name":"s"}}}`:                                                      "s",
		`{"rules":[{"http":{"paths":[{"backend":{"service":{"name":"s"}}}]}},{"host":"empty"}]}`:           "s",
		`{"backend":{"serviceName":"s","servicePort":80}}`:                                                 "s",
		`{"rules":[{"http":{"paths":[{"backend":{"serviceName":"s"}},{"backend":{"serviceName":"s"}}]}}]}`: "s",
		`{"defaultBackend":{"resource":{"kind":"Bucket","name":"s"}}}`:                                     "",
		`{"rules":[null,{"http":null},{"http":{"paths":[null]}}]}`:                                         "",
	} {
		inv := NewInventory("a", Options{})
		o, err := inv.parseObject(newManifest(t, "networking.k8s.io/v1", "Ingress", "ns/i", `{"spec":`+shape+`}`))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(o.referencedServices, " "); got != want {
			t.Errorf("services of %s are %q, want %q", shape, got, want)
		}
	}
}

func TestPut_EncodesCanonicalBody(t *testing.T) {
	inv := NewInventory("a:b", Options{})
	changes, err := inv.Put(newManifest(t, "apps/V1", "ReplicaSet", "ns/web-v003", ownedByWeb,
		`{"metadata":{"managedFields":[{}],"labels":{"z":"<ü>","a":"\t"}},"spec":{"big":9007199254740993,"float":0.10,"whole":3.0,"huge":1e30,"null":null,"list":[null,{"null":null}],"empty":{}}}`))
	if err != nil {
		t.Fatal(err)
	}
	want := `{"attributes":{"apiVersion":"apps/v1","fullResourceName":"replicaSet web-v003","kind":"replicaSet",` +
		`"manifest":{"apiVersion":"apps/V1","kind":"ReplicaSet","metadata":{"annotations":{},"labels":{"a":"\t","z":"<ü>"},"name":"web-v003","namespace":"ns",` +
		`"ownerReferences":[{"apiVersion":"apps/v1","kind":"ReplicaSet","name":"web-7d"}]},` +
		`"spec":{"big":9007199254740993,"empty":{},"float":0.1,"huge":1e+30,"list":[null,{}],"whole":3}},` +
		`"moniker":{"app":"web","cluster":"web","sequence":3},"name":"web-v003","namespace":"ns"},` +
		`"id":"kubernetes.v2:infrastructure:replicaSet:a;b:ns:web-v003",` +
		`"relationships":{"applications":["kubernetes.v2:logical:applications:web"],"clusters":["kubernetes.v2:logical:clusters:a;b:web:web"],"pod":[],` +
		`"replicaSet":["kubernetes.v2:infrastructure:replicaSet:a;b:ns:web-7d"],"service":[]},"ttlSeconds":-1}`
	for _, c := range changes {
		if c.Key.Type == typeReplicaSet && c.Kind == PutRow && string(c.Body) != want {
			t.Errorf("body is\n%s\nwant\n%s", c.Body, want)
		}
	}
}

// The body's hash must not depend on the order of references, and a type must not be a key twice.
func TestEncoder_SortsRelationships(t *testing.T) {
	var e encoder
	e.writeRelationships("a", []Key{{typeService, "x", "a"}, {typePod, "y", "a"}, {typePod, "x", "b"}})
	const prefix = "kubernetes.v2:infrastructure:"
	want := `{"pod":["` + prefix + `pod:a:x:b","` + prefix + `pod:a:y:a"],"service":["` + prefix + `service:a:x:a"]}`
	if string(e.out) != want {
		t.Errorf("relationships are\n%s\nwant\n%s", e.out, want)
	}
}

func TestPut_OmitsSecretData(t *testing.T) {
	inv := NewInventory("a", Options{})
	changes, err := inv.Put(newManifest(t, "v1", "Secret", "ns/s", `{"data":{"p":"aHVudGVyMg=="},"stringData":{"p":"hunter2"},"type":"Opaque",
		"metadata":{"annotations":{"kubectl.kubernetes.io/last-applied-configuration":"{\"data\":{\"p\":\"aHVudGVyMg==\"}}","keep":"this"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	body := string(changes[0].Body)
	if strings.Contains(body, "aHVudGVyMg") || strings.Contains(body, "hunter2") ||
		!strings.Contains(body, `"annotations":{"keep":"this"}`) {
		t.Errorf("body is %s", body)
	}
}

func TestPut_DeletesIgnoredObject(t *testing.T) {
	inv := NewInventory("a", Options{})
	mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p"))
	expectChanges(t, mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p",
		`{"metadata":{"annotations":{"caching.spinnaker.io/ignore":"true"}}}`)), "delete row pod ns/p")
	expectChanges(t, mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p")), "put row pod ns/p")
}

func TestOnlySpinnakerManaged_OmitsUnmanagedObjects(t *testing.T) {
	inv := NewInventory("a", Options{OnlySpinnakerManaged: true})
	expectChanges(t, mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p")))
	expectChanges(t, mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p",
		`{"metadata":{"annotations":{"moniker.spinnaker.io/application":""}}}`)))
	expectChanges(t, mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p",
		`{"metadata":{"annotations":{"moniker.spinnaker.io/application":"x"}}}`)), "put row pod ns/p")
}

func TestEnd_DeletesUnlistedObjects(t *testing.T) {
	inv := NewInventory("a", Options{})
	expectChanges(t, describeChanges(inv.End(typePod)))
	inv.Begin(typePod)
	for n := range 3 {
		mustPut(t, inv, newManifest(t, "v1", "Pod", fmt.Sprint("ns/p", n)))
	}
	expectChanges(t, describeChanges(inv.End(typePod)))
	inv.Begin(typePod)
	mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p1"))
	inv.Begin(typePod) // the list restarts
	mustPut(t, inv, newManifest(t, "v1", "Pod", "ns/p2"))
	expectChanges(t, describeChanges(inv.End(typePod)), "delete row pod ns/p0", "delete row pod ns/p1")
	expectChanges(t, describeChanges(inv.Drop(typePod)), "delete row pod ns/p2")
}

func TestEnd_KeepsLogicalRows(t *testing.T) {
	inv := NewInventory("a", Options{})
	mustPut(t, inv, newManifest(t, "v1", "Service", "ns/web"))
	for _, logical := range []Type{Applications, Clusters} {
		inv.Begin(logical)
		expectChanges(t, describeChanges(inv.End(logical)))
	}
}

// The colliding IDs are equal in MySQL, so a write before the deletion would not be stored.
func TestPut_DeletesCollidingRowFirst(t *testing.T) {
	inv := NewInventory("a", Options{})
	mustPut(t, inv, newManifest(t, "rbac.authorization.k8s.io/v1", "Role", "ns/admin"))
	changes, err := inv.Put(newManifest(t, "rbac.authorization.k8s.io/v1", "Role", "ns/Admin"))
	if err != nil || len(changes) != 2 || changes[0].Kind != DeleteRow {
		t.Errorf("got %v, %v; want a deletion and then a write", changes, err)
	}
}

func TestRender_ReturnsOnlyMatchingRow(t *testing.T) {
	inv := NewInventory("a", Options{})
	object := newManifest(t, "v1", "Pod", "ns/p")
	if changes, err := inv.Render(object); err != nil || len(changes) != 0 {
		t.Errorf("Render of an unknown object returned %v, %v", changes, err)
	}
	mustPut(t, inv, object)
	changes, err := inv.Render(object)
	if err != nil || len(changes) != 1 || len(changes[0].Body) == 0 {
		t.Errorf("Render gives %v, %v", changes, err)
	}
	if changes, err := inv.Render(newManifest(t, "v1", "Pod", "ns/p", `{"status":{"phase":"Running"}}`)); err != nil ||
		len(changes) != 0 {
		t.Errorf("Render of another state gives %v, %v", changes, err)
	}
	if _, err := inv.Render(map[string]any{}); err == nil {
		t.Error("Render accepted an invalid object")
	}
	object["spec"] = nan()
	if _, err := inv.Render(object); err == nil {
		t.Error("Render accepted an object that cannot be encoded")
	}
	if _, err := inv.Render(newManifest(t, "v1", "Pod", "ns/p", `{"spec":7}`)); err != nil {
		t.Error(err)
	}
	if changes, err := inv.Render(newManifest(t, "v1", "Pod", "ns/p",
		`{"metadata":{"annotations":{"caching.spinnaker.io/ignore":"true"}}}`)); err != nil || len(changes) != 0 {
		t.Errorf("Render of an ignored object gives %v, %v", changes, err)
	}
}

func TestInventory_UnknownGroupsAreEmpty(t *testing.T) {
	inv := NewInventory("a", Options{})
	inv.Begin(Applications)
	expectChanges(t, describeChanges(inv.Drop(Applications)))
	expectChanges(t, describeChanges(inv.Drop("pod")))
	for _, g := range []Group{{Type: "x"}, {"x", "y"}} {
		if count, xor := inv.Digest(g); count != 0 || xor != 0 {
			t.Errorf("digest of %v is %d, %x", g, count, xor)
		}
		if page := inv.Page(g, "", 10); len(page) != 0 {
			t.Errorf("page of %v is %v", g, page)
		}
		if c, ok := inv.Change(g, "x/y"); ok {
			t.Errorf("change of %v is %v", g, c)
		}
	}
	if _, ok := inv.Change(Group{Type: Applications}, "/x"); ok {
		t.Error("an application without members can be rebuilt")
	}
	for _, path := range []string{"no slash", "ns/p"} {
		if _, live := inv.Written(typePod, path); live {
			t.Errorf("the unknown pod %q has a row", path)
		}
	}
	if _, err := PathKey(typePod, "x"); err == nil {
		t.Error("PathKey accepted a path without a slash")
	}
}

func TestPage_IncludesItemsAddedWhilePaging(t *testing.T) {
	inv := NewInventory("a", Options{})
	for n := range 4 {
		mustPut(t, inv, newManifest(t, "v1", "Service", fmt.Sprintf("ns/s%d", n*2)))
	}
	rows, links := Group{Type: typeService}, Group{Applications, typeService}
	first := inv.Page(rows, "", 2)
	inv.Page(links, "", 2)
	mustPut(t, inv, newManifest(t, "v1", "Service", "ns/s5"))
	inv.Delete(Key{typeService, "ns", "s4"})
	var names []string
	for _, e := range append(first, inv.Page(rows, first[1].Key, 10)...) {
		names = append(names, e.Key)
	}
	if got := strings.Join(names, " "); got != "ns/s0 ns/s2 ns/s5 ns/s6" {
		t.Errorf("pages hold %s", got)
	}
	for _, name := range []string{"s5", "s4"} {
		id := Link{Key{Applications, "", name}, Key{typeService, "ns", name}}.ID("a")
		c, ok := inv.Change(links, id)
		if ok != (name == "s5") || ok && c.Link.To.Name != name {
			t.Errorf("change of the link to %s is %v, %v", name, c, ok)
		}
	}
}

func TestEncoder_WritesExactNumbers(t *testing.T) {
	for want, v := range map[string]any{
		"-9223372036854775808": int64(-9223372036854775808), "18446744073709551615": uint64(18446744073709551615),
		"7": 7, "-7": int32(-7),
		"0.1": 0.1, "1e+30": 1e30, "1e-09": 1e-9, "123456789012345680000": 123456789012345678901.0, "3": 3.0,
		"1.50": json.Number("1.50"), "null": nil, "true": true, `"\u0001\r\n\t\"\\"`: "\x01\r\n\t\"\\",
		"\"\uFFFD\"": "\xff",
	} {
		var e encoder
		if err := e.writeValue(v); err != nil || string(e.out) != want {
			t.Errorf("%v is written %s, %v; want %s", v, e.out, err, want)
		}
	}
	var e encoder
	if e.writeValue(json.Number("01")) == nil || e.writeValue(json.Number(`"x"`)) == nil {
		t.Error("the encoder accepted an invalid number")
	}
}

func TestInventory_WritesFirstOfCollidingIDs(t *testing.T) {
	inv := NewInventory("a", Options{})
	role := func(name, rule string) map[string]any {
		return newManifest(t, "rbac.authorization.k8s.io/v1", "Role", "ns/"+name, `{"rules":["`+rule+`"]}`)
	}
	expectChanges(t, mustPut(t, inv, role("admin", "1")), "put row role ns/admin")
	for _, table := range inv.tables {
		if index := table.foldedTables.byFoldedPath; len(index) > 0 {
			t.Errorf("an ID without a collision uses memory in the index of %s: %v", table.typ, index)
		}
	}
	expectChanges(t, mustPut(t, inv, role("Admin", "1")), "put row role ns/Admin", "delete row role ns/admin")
	expectChanges(t, mustPut(t, inv, role("ädmin", "1")))
	expectChanges(t, mustPut(t, inv, role("ädmin", "2")))
	problems := inv.Problems()
	if len(problems) != 2 || problems[0].Key.Name != "admin" ||
		problems[1].Reason != "in MySQL, the ID collides with the ID of role ns/Admin" {
		t.Errorf("problems are %v", problems)
	}
	expectChanges(t, describeChanges(inv.Delete(Key{"role", "ns", "Admin"})), "delete row role ns/Admin")
	if missing := inv.Missing(); len(missing) != 1 || missing[0].Name != "admin" {
		t.Errorf("missing is %v", missing)
	}
	expectChanges(t, mustPut(t, inv, role("admin", "1")), "put row role ns/admin")
	changes := inv.Delete(Key{"role", "ns", "admin"})
	if len(changes) == 2 && changes[0].Kind != DeleteRow {
		t.Error("the deletion does not come first")
	}
	expectChanges(t, describeChanges(changes), "delete row role ns/admin", "put row role ns/ädmin")
	for _, c := range changes {
		if c.Kind == PutRow && !strings.Contains(string(c.Body), `"2"`) {
			t.Errorf("body is not the latest: %s", c.Body)
		}
	}
	if problems := inv.Problems(); len(problems) != 0 {
		t.Errorf("problems are %v", problems)
	}
}

func TestProblems_ReportsOverlongNames(t *testing.T) {
	inv := NewInventory("a", Options{})
	changes, err := inv.Put(newManifest(t, "v1", "Pod", "ns/"+strings.Repeat("x", 400)))
	if !errors.Is(err, ErrTooLong) || len(changes) != 0 {
		t.Errorf("a long name gives %v, %v", changes, err)
	}
	if _, err := inv.Put(newManifest(t, "v1", "Service", "ns/s",
		`{"metadata":{"annotations":{"moniker.spinnaker.io/application":"`+strings.Repeat("x", 400)+
			`"}}}`)); err != nil {
		t.Errorf("a long application gives %v", err)
	}
	var kinds []string
	for _, p := range inv.Problems() {
		kinds = append(kinds, string(p.Key.Type))
	}
	if got := strings.Join(kinds, " "); got != "applications pod" {
		t.Errorf("problems are of %s", got)
	}
	_, _ = inv.Put(newManifest(t, "infrastructure.golden-cluster.x-example.com/v1", "ManagedControlPlaneTemplate", "ns/x"))
	if p := inv.Problems()[0]; !strings.Contains(p.Reason, "the limit is 64") {
		t.Errorf("problem of a long kind is %v", p)
	}
}

func TestPut_RejectsInvalidObjects(t *testing.T) {
	deep, deepList := map[string]any{}, []any{}
	for range maxDepth {
		deep = map[string]any{"x": deep}
		deepList = []any{deepList}
	}
	pod := newManifest(t, "v1", "Pod", "ns/p")
	for want, object := range map[string]map[string]any{
		"resource has no kind":                     {},
		`resource of kind "Pod" has no apiVersion`: {"kind": "Pod"},
		`resource of kind "Pod" has no metadata`:   {"kind": "Pod", "apiVersion": "v1", "metadata": 7},
		"has no metadata.name":                     {"kind": "Pod", "apiVersion": "v1", "metadata": map[string]any{}},
		"conflicts with the name of a Clouddriver table": {"kind": "clusters", "apiVersion": "v1",
			"metadata": map[string]any{"name": "x"}},
		"metadata.annotations is []interface {}": newManifest(t, "v1", "Pod", "ns/p", `{"metadata":{"annotations":[]}}`),
		"metadata.ownerReferences is string": newManifest(t, "v1", "Pod", "ns/p",
			`{"metadata":{"ownerReferences":"x"}}`),
		"nested too deeply": {"kind": "Pod", "apiVersion": "v1", "metadata": pod["metadata"],
			"spec": deep},
		errTooDeep.Error(): {"kind": "Pod", "apiVersion": "v1", "metadata": pod["metadata"], "spec": deepList},
		"value of type chan int cannot be encoded as JSON": {"kind": "Pod", "apiVersion": "v1", "metadata": pod["metadata"],
			"spec": make(chan int)},
		"number NaN cannot be encoded as JSON": {"kind": "Pod", "apiVersion": "v1", "metadata": pod["metadata"],
			"spec": []any{nan()}},
	} {
		inv := NewInventory("a", Options{})
		if changes, err := inv.Put(object); err == nil || !strings.Contains(err.Error(), want) || len(changes) > 0 {
			t.Errorf("want %q: %v, %v", want, changes, err)
		}
		if inv.Groups()[0] != (Group{Type: Applications}) || len(inv.Groups()) != 2 {
			t.Errorf("groups are %v", inv.Groups())
		}
	}
}

func nan() float64 { zero := 0.0; return zero / zero }

func TestKeyID_EscapesColons(t *testing.T) {
	for _, c := range []struct {
		key Key
		id  string
	}{
		{Key{typePod, "ns", "p"}, "kubernetes.v2:infrastructure:pod:acct:ns:p"},
		{Key{"clusterRole", "", "system:node"}, "kubernetes.v2:infrastructure:clusterRole:acct::system;node"},
		{Key{Applications, "", "a:b"}, "kubernetes.v2:logical:applications:a;b"},
		{Key{Clusters, "a:b", "deployment c:d"}, "kubernetes.v2:logical:clusters:acct:a;b:deployment c;d"},
	} {
		id, err := c.key.ID("acct")
		if err != nil || id != c.id {
			t.Errorf("ID(%+v) = %q, %v", c.key, id, err)
		}
		account, key, err := ParseID(id)
		if err != nil || key != c.key || account != "acct" && key.Type != Applications {
			t.Errorf("ParseID(%q) = %q, %+v, %v", id, account, key, err)
		}
	}
}

func TestLinkID_SharesAccountPrefix(t *testing.T) {
	l := Link{Key{typeReplicaSet, "ns", "r"}, Key{typePod, "ns", "p"}}
	id, other := l.ID("account"), Link{l.To, l.From}.ID("account")
	if len(id) != 26 || id[:10] != other[:10] || id[10:] == other[10:] || l.ID("another")[:10] == id[:10] {
		t.Errorf("ids are %s, %s", id, other)
	}
	// Changing a link's ID requires a new Format.
	if id != "JBP12CKR5VSBUFA5OUF4RJECT1" || Format != 1 {
		t.Errorf("id is %s in format %d", id, Format)
	}
}
