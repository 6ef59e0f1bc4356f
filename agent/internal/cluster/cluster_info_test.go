package cluster

import (
	"net/http"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Without a problem, the bridge would take namespaces that are not loaded for an empty list.
func TestClusterInfo_IsSentIncompleteOnlyWithProblem(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	info := f.cluster.infoCollector
	if facts := info.snapshotToSend(); facts != nil {
		t.Errorf("got %v before the namespaces were loaded", facts)
	}

	info.access = &linkv1.AccessReport{Failure: "no response", FailureCode: string(reasoncode.Unreachable)}
	if facts := info.snapshotToSend(); facts.GetProblem() == "" || facts.GetProblemCode() != "Unreachable" {
		t.Errorf("got %v after the access check failed", facts)
	}
}

func TestClusterInfo_ReportsNamespacesThatCannotBeListed(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t)
	proxy.failPaths(http.StatusInternalServerError, "/namespaces")
	f.run()
	if code := f.awaitFailures("namespace/").GetProblemCode(); code != string(reasoncode.ListFailed) {
		t.Errorf("got the problem code %q", code)
	}
}

func TestClusterInfo_WaitsForListOfCRDs(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	current, err := f.cluster.catalogCache.get(t.Context())
	must.NoError(t, err)
	(&watchManager{cluster: f.cluster}).updateCustomResources(current)
	if !f.cluster.infoCollector.pendingFields["definitions"] {
		t.Error("CRDs that are not listed yet count as an empty list")
	}
}

func TestNameSink_PublishesOnlyCompleteLists(t *testing.T) {
	var published [][]string
	sink := &nameSink{onChange: func(all []string) { published = append(published, all) }}
	for _, name := range []string{"old", "new"} {
		sink.Begin("namespace")
		must.NoError(t, sink.Put(t.Context(), map[string]any{"metadata": map[string]any{"name": name}}))
		must.NoError(t, sink.Delete(t.Context(), cats.Key{Name: "other"}))
		sink.MarkSynced("namespace")
	}
	if !slices.EqualFunc(published, [][]string{{"old"}, {"new"}}, slices.Equal) {
		t.Errorf("got %v", published)
	}
}
