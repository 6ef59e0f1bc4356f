package cats

import (
	"slices"
	"strings"
	"testing"
)

// This file lists the intentional differences between our rows and those of Clouddriver's built-in ("stock") provider.
// The tests in golden_test.go verify that the recordings have no other differences.

// knownDifference is an expected difference in relationships. Each occurs in the recordings.
type knownDifference struct {
	name    string
	side    side
	applies func(r *recording, rel relation) bool
}

type side int

const (
	stockOnly side = iota // only the built-in provider has the relationship
	oursOnly              // only this package has the relationship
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
		id := r.id(Key{typeIngress, "golden", "resource-backend"})
		return rel.from == id || rel.to == id
	}},
	{diffSharedSelector, oursOnly, func(r *recording, rel relation) bool {
		id := r.id(Key{typeService, "golden", "shop-all"})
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
	case typeService, typeIngress, typeStatefulSet, typeEvent:
		return r.objects[id] != nil && len(annotationsOf(r.objects[id])) == 0
	}
	return false
}

func involvesCollidingApp(r *recording, rel relation) bool {
	return isCollidingApp(r, rel.from) || isCollidingApp(r, rel.to)
}

// isCollidingApp reports whether id is an application whose ID differs only in case from another in the recording.
func isCollidingApp(r *recording, id string) bool {
	return strings.Contains(id, ":applications:") && slices.ContainsFunc(r.collidingAppIDs,
		func(collidingID string) bool {
			return SameID(id, collidingID)
		})
}

// findDifference returns the name of the known difference that explains a relationship, or "".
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

// areRelated reports whether two objects are related in both directions, in Clouddriver's rows and in ours.
func (r *recording) areRelated(a, b Key) (stock, ours bool) {
	forward, reverse := relation{r.id(a), r.id(b)}, relation{r.id(b), r.id(a)}
	return r.stock.related[forward] && r.stock.related[reverse], r.ours.related[forward] && r.ours.related[reverse]
}

// Clouddriver adds an empty annotations map to a manifest after using the manifest as a hash map key
// (KubernetesCachingAgent.buildCacheResult). It therefore cannot find the relationships of an unannotated manifest.
func TestStock_LosesRelationshipsOfUnannotatedObjects(t *testing.T) {
	forEachRecording(t, func(t *testing.T, r *recording) {
		if r.account == "managed" { // this account caches no unannotated objects
			for _, k := range []Key{{typeService, "golden", "back-unannotated"}, {typeIngress, "golden", "unannotated"},
				{typeStatefulSet, "golden", "unannotated"}} {
				if r.ours.bodies[r.id(k)] != nil || r.stock.bodies[r.id(k)] != nil {
					t.Errorf("%s has a row although nobody manages it", k)
				}
			}
			return
		}
		stock, ours := r.areRelated(Key{typeService, "golden", "back"}, Key{typeReplicaSet, "golden",
			"shop-prod-eu-v012"})
		if !stock || !ours {
			t.Errorf("with annotations: stock %v, ours %v", stock, ours)
		}
		for a, b := range map[Key]Key{
			{typeService, "golden", "back-unannotated"}: {typeReplicaSet, "golden", "shop-prod-eu-v012"},
			{typeIngress, "golden", "unannotated"}:      {typeService, "golden", "web"},
			{typeStatefulSet, "golden", "unannotated"}:  {typeService, "golden", "store"},
		} {
			if stock, ours := r.areRelated(a, b); stock || !ours {
				t.Errorf("%s and %s: stock %v, ours %v", a, b, stock, ours)
			}
		}
	})
}

// A backend without a Service causes a null pointer exception in KubernetesIngressHandler.
func TestStock_SkipsIngressWithResourceBackend(t *testing.T) {
	forEachRecording(t, func(t *testing.T, r *recording) {
		stock, ours := r.areRelated(Key{typeIngress, "golden", "resource-backend"}, Key{typeService, "golden", "web"})
		if stock || !ours {
			t.Errorf("stock %v, ours %v", stock, ours)
		}
	})
}

// KubernetesServiceHandler.intersectLabels modifies the shared set that it looks up for a selector's first label.
func TestStock_LosesMatchesOfOverlappingSelectors(t *testing.T) {
	forEachRecording(t, func(t *testing.T, r *recording) {
		stock, ours := r.areRelated(Key{typeService, "golden", "shop-all"}, Key{typeReplicaSet, "golden",
			"shop-prod-eu-v013"})
		if stock || !ours {
			t.Errorf("stock %v, ours %v", stock, ours)
		}
	})
}

// MySQL treats the two application IDs as equal, so Clouddriver's row has the ID of the first and the body of the last.
// This package writes the first in byte order and reports the other.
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

// The rel_type column holds 64 characters. The built-in provider does not use it when both directions are inline.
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

// Custom resources do not create an application, because Clouddriver's caching agent for them writes only links.
func TestStock_LinksApplicationsWithoutRow(t *testing.T) {
	r := loadRecording(t, "1.38", "everything")
	app := relation{"kubernetes.v2:logical:applications:only-custom",
		r.id(Key{"Widget.golden-test.example.com", "", "narrow"})}
	if !r.stock.related[app] || r.ours.related[app] || r.stock.bodies[app.from] != nil ||
		r.ours.bodies[app.from] != nil {
		t.Error("the known difference from Clouddriver has changed")
	}
}

// The last-applied-configuration annotation from kubectl apply contains a copy of a Secret's data.
func TestStock_KeepsSecretDataInAnnotation(t *testing.T) {
	r := loadRecording(t, "1.38", "demo-stock")
	id := r.id(Key{typeSecret, "golden", "applied"})
	const data = "Y29ycHVzLXBhc3N3b3Jk"
	if !strings.Contains(asJSON(r.stock.bodies[id]), data) || strings.Contains(asJSON(r.ours.bodies[id]), data) {
		t.Error("the known difference from Clouddriver has changed")
	}
}

// Clouddriver converts numbers to double before storing them.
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
