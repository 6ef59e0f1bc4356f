package parity

import (
	"context"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/fairlead/fairlead/integration/internal/accountview"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/golden"
)

// testStockBugs demonstrates where the built-in provider's views are wrong and an agent account's are correct.
// proto/cats/stock_test.go explains the causes, and covers the differences that no view shows.
func testStockBugs(t *testing.T, s *suite) {
	objects, err := golden.Corpus()
	must.NoError(t, err)
	must.NoError(t, s.cluster.Create(t.Context(), slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		// owned-service would create the application Web, which MySQL treats as equal to web. That would make the views
		// of both meaningless.
		return o.GetKind() == "Event" || o.GetName() == "owned-service"
	})))
	for _, cronJob := range []objectRef{{"batch/v1", "CronJob", "golden", "nightly"}, {"batch/v1", "CronJob", "parity",
		"never"}} {
		must.NoError(t, s.deleteObject(t.Context(), cronJob, true))
	}
	s.awaitSettled(t, false)

	const (
		balancer    = "/kubernetes/loadBalancers/ACCOUNT/golden/service%20"
		serverGroup = "/serverGroups/ACCOUNT/golden/"
	)
	back := []string{"replicaSet shop-prod-eu-v012"}
	for name, c := range map[string]struct {
		path, list    string
		stock, agents []string // names that each account's list must contain
		lacks         []string // names that must be missing from the stock account's list
	}{
		"stock finds what an annotated service selects": {balancer + "back", "serverGroups", back, back, nil},
		"and forgets it of one without annotations": {balancer + "back-unannotated", "serverGroups", nil, back,
			back},
		"and the service of a stateful set without annotations": {
			serverGroup + "statefulSet%20unannotated", "loadBalancers", nil, []string{"service store"},
			[]string{"service store"},
		},
		"and what a service selects after one that selects less": {
			serverGroup + "replicaSet%20shop-prod-eu-v013", "loadBalancers", nil, []string{"service shop-all"},
			[]string{"service shop-all"},
		},
	} {
		for _, p := range s.pairs {
			got := [2][]string{s.listNames(t, c.path, p.stock, c.list), s.listNames(t, c.path, p.agent, c.list)}
			for i, want := range [2][]string{c.stock, c.agents} {
				for _, entry := range want {
					if !slices.Contains(got[i], entry) {
						t.Errorf("%s: account %s lacks %s: %v", name, p.accounts()[i], entry, got[i])
					}
				}
			}
			for _, entry := range c.lacks {
				if slices.Contains(got[0], entry) {
					t.Errorf("%s: account %s has %s: the built-in provider no longer differs", name, p.stock, entry)
				}
			}
		}
	}
	t.Run("stock keeps the last object of a kind", func(t *testing.T) {
		hasBug := keepsLastObject(s.Clouddriver.Version)
		for _, p := range s.pairs {
			for account, want := range map[string]bool{p.stock: hasBug, p.agent: false} {
				response, err := s.get(t.Context(), "/serverGroups/"+account+"/parity/cronJob%20never")
				must.NoError(t, err)
				if exists := !accountview.IsEmpty(response); exists != want {
					t.Errorf("account %s shows the deleted cron job: %v", account, exists)
				}
			}
		}
	})
}

// keepsLastObject reports whether a release never evicts the last object of a kind. A build of main has the fix.
func keepsLastObject(release string) bool {
	parsed, err := version.ParseGeneric(release)
	if err != nil {
		return false
	}
	return parsed.LessThan(version.MustParseGeneric("2026.2.4")) || parsed.EqualTo(version.MustParseGeneric("2026.3.0"))
}

// listNames returns the entries of a list in a view. For an entry that is an object, it returns the object's name.
func (s *suite) listNames(t *testing.T, path, account, field string) []string {
	t.Helper()
	response, err := s.get(t.Context(), accountview.PathFor(path, account))
	must.NoError(t, err)
	if items := asList(response); len(items) > 0 {
		response = items[0]
	}
	if accountview.IsEmpty(response) {
		t.Errorf("GET %s: %v", accountview.PathFor(path, account), response)
	}
	var names []string
	for _, item := range asList(fieldOf(response, field)) {
		if name, ok := item.(string); ok {
			names = append(names, name)
			continue
		}
		names = append(names, stringField(item, "name"))
	}
	return names
}

// testSearchPagination compares a paginated search with the same search in a single response, on both accounts. Results
// are in hash set order, so the page on which a result appears is insignificant.
func testSearchPagination(t *testing.T, s *suite) {
	const size = 4
	for _, p := range s.pairs {
		for _, kind := range []string{"instances", "serverGroups"} {
			var paged [2][]any
			for i, account := range p.accounts() {
				part := s.projection(account, false)
				search := "/search?platform=kubernetes&type=" + kind + "&q=" + escape(":"+account+":golden:")
				unpaged := s.searchResults(t, part, search)
				for page := 1; ; page++ {
					found := s.searchResults(t, part, search+"&pageSize=4&page="+string(rune('0'+page)))
					paged[i] = append(paged[i], found...)
					if len(found) > size || page > 9 {
						t.Fatalf("account %s: page %d has %d results", account, page, len(found))
					}
					if len(found) < size {
						break
					}
				}
				accountview.SortByJSON(paged[i])
				if !equalSets(unpaged, paged[i]) || len(unpaged) == 0 {
					t.Errorf("account %s: the pages of %s have %d results, and all together %d", account, kind,
						len(paged[i]), len(unpaged))
				}
			}
			if !equalSets(paged[0], paged[1]) {
				t.Errorf("%s and %s do not find the same %s", p.stock, p.agent, kind)
			}
		}
	}
}

func (s *suite) searchResults(t *testing.T, part accountview.Projection, path string) []any {
	t.Helper()
	response, err := s.get(t.Context(), path)
	must.NoError(t, err)
	projected, _ := part.Apply(response)
	if items := asList(projected); len(items) == 1 {
		found := asList(fieldOf(items[0], "results"))
		if total, _ := fieldOf(items[0], "totalMatches").(float64); int(total) != len(found) {
			t.Errorf("GET %s: %d results of %v", path, len(found), total)
		}
		return found
	}
	t.Fatalf("GET %s: %v", path, projected)
	return nil
}

// testOnDemandRefresh compares the responses to POST /cache and GET /cache. Since 1.22, Clouddriver has no on-demand
// caching for Kubernetes. Requests from Orca, scripts and old pipelines are accepted, but are never pending.
func testOnDemandRefresh(ctx context.Context, t *testing.T, s *suite) {
	for _, p := range s.pairs {
		for _, kind := range []string{"manifest", "Manifest", "serverGroup", "loadBalancer", "no-such-type"} {
			var parts [2]any
			for i, account := range p.accounts() {
				part := s.projection(account, false)
				var posted any
				body := map[string]any{"account": account, "location": "golden", "name": "deployment web-frontend",
					"region": "golden"}
				posted = s.doRequest(ctx, t, "POST", "/cache/kubernetes/"+kind, body)
				pending := s.doRequest(ctx, t, "GET", "/cache/kubernetes/"+kind, nil)
				byID := s.doRequest(ctx, t, "GET", "/cache/kubernetes/"+kind+"?id=x", nil)
				parts[i], _ = part.Apply([]any{posted, pending, byID})
			}
			if !equalJSON(parts[0], parts[1]) {
				t.Errorf("on-demand caching of %s: %s answers %v, %s %v", kind, p.stock, parts[0], p.agent, parts[1])
			}
			if status := stringField(asList(parts[1])[0], "status"); kind == "manifest" && status != "200" {
				t.Errorf("POST /cache/kubernetes/manifest for %s: %v", p.agent, parts[1])
			}
		}
	}
}
