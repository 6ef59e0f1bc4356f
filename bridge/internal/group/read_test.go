package group

import (
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// respondWith returns an interceptor that responds with each member's text. A member that is not listed responds with
// NotFound.
func respondWith(texts map[string]string) func(string, *linkv1.Operation) (*linkv1.Outcome, string, error) {
	return func(member string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
		text, found := texts[member]
		if !found {
			return serverError("NotFound", `deployments.apps "web" not found`), "", nil
		}
		return doneOutcome(), text, nil
	}
}

func TestRead_GetReturnsSlowestMember(t *testing.T) {
	get := &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "deployment", Name: "web"}}}
	w := newFixture(3)
	w.intercept = respondWith(map[string]string{"shop-00": deploymentWithReady("2"),
		"shop-02": deploymentWithReady("1")})
	output, problem := w.run(t, get, false)
	if problem != "" || !strings.Contains(output, `"availableReplicas": 1`) ||
		!strings.Contains(output, `"fairlead.io/account": "shop-02"`) {
		t.Errorf("%s%s", problem, output)
	}
	w.intercept = respondWith(nil)
	if _, problem := w.run(t, get, false); problem != `Error from server (NotFound): deployments.apps "web" not found` {
		t.Error(problem)
	}
	w.intercept = func(member string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
		return nil, "", disconnectedError{}
	}
	if _, problem := w.run(t, get, false); !strings.Contains(problem, "3 of 3 clusters did not respond") {
		t.Error(problem)
	}
}

func TestRead_ListMergesAndDeduplicatesItems(t *testing.T) {
	item := func(name string) string {
		return `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"namespace":"n","name":"` + name + `"},"data":{"a":"<b>"}}`
	}
	page := func(items ...string) string { return `{"kind":"List","items":[` + strings.Join(items, ",") + `]}` }
	w := newFixture(3)
	w.intercept = respondWith(map[string]string{"shop-00": page(item("a-v000")), "shop-01": page(),
		"shop-02": page(item("a-v000"), item("a-v001"))})
	output, problem := w.run(t, &linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{
		Kinds: []string{"configMap"}}}}, false)
	if problem != "" || strings.Count(output, `"a-v000"`) != 1 || strings.Count(output, `"a-v001"`) != 1 ||
		!strings.Contains(output, `"<b>"`) {
		t.Errorf("%s%s", problem, output)
	}
}

func TestRead_ListHasFirstCreationOfEachObject(t *testing.T) {
	list := func(created string) string {
		return `{"items":[{"kind":"ReplicaSet","metadata":{"name":"web-v000","creationTimestamp":"` + created + `"}}]}`
	}
	w := newFixture(3)
	w.intercept = respondWith(map[string]string{"shop-00": list("2026-01-03T00:00:00Z"),
		"shop-01": list("2026-01-01T00:00:00Z"), "shop-02": list("2026-01-02T00:00:00Z")})
	output, _ := w.run(t, inNamespace("-o json get replicaSet").op(), false)
	expectText(t, output, "2026-01-01")
}

func TestRead_LogsAreLabeledByMember(t *testing.T) {
	w := newFixture(2)
	w.intercept = respondWith(map[string]string{"shop-01": "hello\n"})
	output, problem := w.run(t, &linkv1.Operation{Operation: &linkv1.Operation_Logs{Logs: &linkv1.Logs{Name: "web"}}},
		false)
	if problem != "" || output != "==> shop-01 <==\nhello\n" {
		t.Errorf("%s%q", problem, output)
	}
}

func TestRead_HistoryRequiresIdenticalRevisions(t *testing.T) {
	w := newFixture(2)
	history := &linkv1.Operation{Operation: &linkv1.Operation_RolloutHistory{RolloutHistory: &linkv1.RolloutHistory{}}}
	w.intercept = respondWith(map[string]string{"shop-00": "1\n2\n", "shop-01": "1\n2\n"})
	if output, problem := w.run(t, history, false); output != "1\n2\n" {
		t.Errorf("%s%s", problem, output)
	}
	w.intercept = respondWith(map[string]string{"shop-00": "1\n2\n", "shop-01": "4\n5\n"})
	if _, problem := w.run(t, history, false); !strings.Contains(problem,
		"shop-00 and shop-01 have different revisions") {
		t.Error(problem)
	}
}
