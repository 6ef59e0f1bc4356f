package cats

import (
	"slices"
	"strings"
	"testing"
)

// This file lists what differs between stock Clouddriver's rows and ours, and is meant to. TestBodies… and
// TestRelationships… (golden_test.go) find no other difference in the recordings.

// A difference of relationships. Each occurs in the recordings.
type knownDifference struct {
	name    string
	side    side
	applies func(r *recording, rel relation) bool
}

type side int

const (
	stockOnly side = iota // stock Clouddriver alone has the relationship
	oursOnly              // we alone have it
)

const (
	diffUnannotated        = "stock forgets what objects without annotations relate to"
	diffResourceBackend    = "stock relates nothing of an ingress with a backend that is no service"
	diffSharedSelector     = "stock loses what a service selects when one before it selects less by the same label"
	diffCaseCollision      = "stock mixes applications that differ in case"
	diffLongTypes          = "links to types of more than 64 characters cannot be written"
	diffMissingApplication = "stock relates applications that have no row"
)

var knownDifferences = []knownDifference{
	{diffUnannotated, oursOnly, func(r *recording, rel relation) bool {
		return isUnannotated(r, rel.from) || isUnannotated(r, rel.to)
	}},
	{diffResourceBackend, oursOnly, func(r *recording, rel relation) bool {
		id := r.id(Key{ingress, "golden", "resource-backend"})
		return rel.from == id || rel.to == id
	}},
	{diffSharedSelector, oursOnly, func(r *recording, rel relation) bool {
		id := r.id(Key{service, "golden", "shop-all"})
		return rel.from == id || rel.to == id
	}},
	{diffCaseCollision, oursOnly, involvesCollidingApp},
	{diffCaseCollision, stockOnly, involvesCollidingApp},
	{diffLongTypes, stockOnly, func(r *recording, rel relation) bool {
		_, to, _ := ParseID(rel.to)
		return len(to.Type) > MaximumTypeLength
	}},
	{diffMissingApplication, stockOnly, func(r *recording, rel relation) bool {
		return r.stock.bodies[rel.from] == nil
	}},
}

func (r *recording) id(k Key) string { return string(appendID(nil, r.account, k)) }

func isUnannotated(r *recording, id string) bool {
	_, key, _ := ParseID(id)
	switch key.Type {
	case service, ingress, statefulSet, event:
		return r.objects[id] != nil && len(annotationsOf(r.objects[id])) == 0
	}
	return false
}

func involvesCollidingApp(r *recording, rel relation) bool {
	return isCollidingApp(r, rel.from) || isCollidingApp(r, rel.to)
}

// foldedTwin tells whether the id differs from another application's of the recording in case alone.
func isCollidingApp(r *recording, id string) bool {
	return strings.Contains(id, ":applications:") && slices.ContainsFunc(r.collidingAppIDs,
		func(collidingID string) bool {
			return SameID(id, collidingID)
		})
}

// explain returns the name of the difference that a relationship shows, or "".
func (r *recording) findDifference(rel relation, onlyIn side) string {
	for _, d := range knownDifferences {
		if d.side == onlyIn && d.applies(r, rel) {
			return d.name
		}
	}
	return ""
}

func TestKnownDifferences_AllOccur(t *testing.T) {
	seen := map[string]int{}
	forEachRecording(t, func(_ *testing.T, r *recording) {
		for rel := range r.stock.related {
			if !r.ours.related[rel] {
				seen[r.findDifference(rel, stockOnly)]++
			}
		}
		for rel := range r.ours.related {
			if !r.stock.related[rel] {
				seen[r.findDifference(rel, oursOnly)]++
			}
		}
	})
	for _, d := range knownDifferences {
		if seen[d.name] == 0 {
			t.Errorf("difference %q does not occur any more", d.name)
		}
	}
	t.Log(seen)
}

// related tells whether two objects are related in both directions, in stock's rows and in ours.
func (r *recording) areRelated(a, b Key) (stock, ours bool) {
	forward, reverse := relation{r.id(a), r.id(b)}, relation{r.id(b), r.id(a)}
	return r.stock.related[forward] && r.stock.related[reverse], r.ours.related[forward] && r.ours.related[reverse]
}

// Clouddriver adds an empty map of annotations to a manifest after it used the manifest as the key of a hash map
// (KubernetesCachingAgent.buildCacheResult): the relations of a manifest without annotations are not found again.
func TestStock_LosesRelationshipsOfUnannotatedObjects(t *testing.T) {
	forEachRecording(t, func(t *testing.T, r *recording) {
		if r.account == "managed" { // it has no objects without annotations
			for _, k := range []Key{{service, "golden", "back-unannotated"}, {ingress, "golden", "unannotated"},
				{statefulSet, "golden", "unannotated"}} {
				if r.ours.bodies[r.id(k)] != nil || r.stock.bodies[r.id(k)] != nil {
					t.Errorf("%s has a row although nobody manages it", k)
				}
			}
			return
		}
		stock, ours := r.areRelated(Key{service, "golden", "back"}, Key{replicaSet, "golden", "shop-prod-eu-v012"})
		if !stock || !ours {
			t.Errorf("with annotations: stock %v, ours %v", stock, ours)
		}
		for a, b := range map[Key]Key{
			{service, "golden", "back-unannotated"}: {replicaSet, "golden", "shop-prod-eu-v012"},
			{ingress, "golden", "unannotated"}:      {service, "golden", "web"},
			{statefulSet, "golden", "unannotated"}:  {service, "golden", "store"},
		} {
			if stock, ours := r.areRelated(a, b); stock || !ours {
				t.Errorf("%s and %s: stock %v, ours %v", a, b, stock, ours)
			}
		}
	})
}

// A backend without service is a null pointer to KubernetesIngressHandler.
func TestStock_SkipsIngressWithResourceBackend(t *testing.T) {
	forEachRecording(t, func(t *testing.T, r *recording) {
		stock, ours := r.areRelated(Key{ingress, "golden", "resource-backend"}, Key{service, "golden", "web"})
		if stock || !ours {
			t.Errorf("stock %v, ours %v", stock, ours)
		}
	})
}

// KubernetesServiceHandler.intersectLabels removes from the set that it looked up under a selector's first label.
func TestStock_LosesMatchesOfOverlappingSelectors(t *testing.T) {
	forEachRecording(t, func(t *testing.T, r *recording) {
		stock, ours := r.areRelated(Key{service, "golden", "shop-all"}, Key{replicaSet, "golden", "shop-prod-eu-v013"})
		if stock || !ours {
			t.Errorf("stock %v, ours %v", stock, ours)
		}
	})
}

// The ids of the two applications are one to MySQL: the row has the id of the first and the body of the last. We write
// the first in byte order and report the other.
func TestStock_MergesApplicationsThatDifferInCase(t *testing.T) {
	forEachRecording(t, func(t *testing.T, r *recording) {
		if r.account == "managed" && len(r.collidingAppIDs) == 0 {
			return
		}
		upper, lower := "kubernetes.v2:logical:applications:Web", "kubernetes.v2:logical:applications:web"
		if (r.stock.bodies[upper] == nil) == (r.stock.bodies[lower] == nil) {
			t.Error("Clouddriver does not have exactly one of the two rows")
		}
		if r.ours.bodies[upper] == nil || r.ours.bodies[lower] != nil {
			t.Error("want only the row that sorts first")
		}
		if !slices.ContainsFunc(r.inventory.Problems(), func(p Problem) bool {
			return p.Key == Key{Applications, "", "web"}
		}) {
			t.Errorf("problems are %v", r.inventory.Problems())
		}
	})
}

// The column rel_type has 64 characters. Stock Clouddriver does not need it where both ends are inline.
func TestProblems_ReportsLinksToLongTypes(t *testing.T) {
	r := loadRecording(t, "1.38", "demo-stock")
	owner := Key{"NetworkPolicy.crd.golden.example.com", "golden", "default.deny"}
	child := Key{"ManagedControlPlaneTemplate.infrastructure.golden-cluster.x-example.com", "golden", "long"}
	if !r.ours.related[relation{r.id(child), r.id(owner)}] || r.ours.related[relation{r.id(owner), r.id(child)}] {
		t.Error("the owner is not related one way")
	}
	if !slices.ContainsFunc(r.inventory.Problems(), func(p Problem) bool { return p.Key == Key{Type: child.Type} }) {
		t.Errorf("problems are %v", r.inventory.Problems())
	}
}

// Custom resources do not make an application exist, in stock Clouddriver because their agent writes links alone.
func TestStock_LinksApplicationsWithoutRow(t *testing.T) {
	r := loadRecording(t, "1.38", "everything")
	app := relation{"kubernetes.v2:logical:applications:only-custom",
		r.id(Key{"Widget.golden-test.example.com", "", "narrow"})}
	if !r.stock.related[app] || r.ours.related[app] || r.stock.bodies[app.from] != nil ||
		r.ours.bodies[app.from] != nil {
		t.Error("the known difference from Clouddriver has changed")
	}
}

// The annotation that kubectl apply keeps holds a Secret's data once more.
func TestStock_KeepsSecretDataInAnnotation(t *testing.T) {
	r := loadRecording(t, "1.38", "demo-stock")
	id := r.id(Key{secret, "golden", "applied"})
	const data = "Y29ycHVzLXBhc3N3b3Jk"
	if !strings.Contains(asJSON(r.stock.bodies[id]), data) || strings.Contains(asJSON(r.ours.bodies[id]), data) {
		t.Error("the known difference from Clouddriver has changed")
	}
}

// The numbers that stock Clouddriver stores went through a double.
func TestStock_RoundsBigIntegers(t *testing.T) {
	for _, row := range readLines[goldenRow](t, "1.38/demo-stock.jsonl") {
		if strings.HasSuffix(row.ID, ":CronTab.stable.example.com:demo-stock:golden:my-crontab") &&
			!strings.Contains(row.Body, "9.007199254740992E15") {
			t.Errorf("stock's row is %s", row.Body)
		}
	}
	inv := NewInventory("a", Options{})
	changes, _ := inv.Put(newManifest(t, "stable.example.com/v1", "CronTab", "golden/my-crontab",
		`{"spec":{"big":9007199254740993}}`))
	if !strings.Contains(string(changes[0].Body), "9007199254740993") {
		t.Errorf("our row is %s", changes[0].Body)
	}
}
