package cluster

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// newKindWatch returns a watch of kindName in the namespace default, without starting it.
func (f *fixture) newKindWatch(kindName string) *kindWatch {
	f.t.Helper()
	mapping, err := f.cluster.catalogCache.resolve(f.t.Context(), kindName, nil)
	must.NoError(f.t, err)
	kind := cacheTypeOf(mapping)
	return &kindWatch{cluster: f.cluster, sink: f.sink, kind: kind, mapping: mapping, namespaces: []string{"default"},
		state: f.cluster.stateForKind(kind), denialGracePeriod: time.Hour}
}

// A final denial deletes rows, so an API server that has not loaded its roles must not cause one.
func TestRecordDenial_IsFinalOnlyAfterGracePeriodOrConfirmation(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t, "default")
	client, err := newInventoryClient(t.Context(), f.cluster.connection)
	must.NoError(t, err)
	round := &syncRound{kindWatch: f.newKindWatch("cm"), client: client}
	f.cluster.lastPermittedList.Store(f.newKindWatch("pod").newListWatcher(client, "default"))

	now := time.Now()
	longAgo := now.Add(-2 * round.denialGracePeriod)
	onlyKind, everything := []string{"/configmaps"}, []string{""}
	for name, test := range map[string]struct {
		scope     namespaceScope
		forbidden []string
		isFinal   bool
	}{
		"confirmed":               {namespaceScope{}, onlyKind, true},
		"permitted again":         {namespaceScope{}, nil, false},
		"everything is forbidden": {namespaceScope{}, everything, false},
		"watched before":          {namespaceScope{wasWatched: true}, onlyKind, false},
		"many recent denials":     {namespaceScope{denial: accessDenial{now, 9, false}}, everything, false},
		"second denial":           {namespaceScope{denial: accessDenial{longAgo, 1, false}}, everything, false},
		"third denial":            {namespaceScope{denial: accessDenial{longAgo, 2, false}}, everything, true},
	} {
		proxy.failPaths(http.StatusForbidden, test.forbidden...)
		test.scope.namespace = "default"
		n := &namespaceSync{namespaceScope: &test.scope, round: round}
		n.recordDenial(t.Context(), io.EOF)
		if n.denial.isFinal != test.isFinal {
			t.Errorf("%s: got %+v", name, n.denial)
		}
	}
}

func TestHandleForbidden_DropsKindOnlyIfEveryDenialIsFinal(t *testing.T) {
	t.Parallel()
	for _, isFinal := range []bool{false, true} {
		f, _, _ := newProxiedFakeFixture(t, "default")
		w := f.newKindWatch("cm")
		w.scopes = []*namespaceScope{{denial: accessDenial{isFinal: true}}, {denial: accessDenial{isFinal: isFinal}}}
		w.handleForbidden(t.Context(), io.EOF)
		if reason := f.dropReason("configMap"); (reason != "") != isFinal {
			t.Errorf("the second denial is final: %t: got the drop reason %q", isFinal, reason)
		}
	}
}

func TestCheckAccess_RequiresListAndWatch(t *testing.T) {
	t.Parallel()
	f, fake, _ := newFakeKubeFixture(t)
	client, err := newInventoryClient(t.Context(), f.cluster.connection)
	must.NoError(t, err)
	src := f.newKindWatch("cm").newListWatcher(client, "default")
	for _, verb := range []string{"list", "watch"} {
		restore := fake.Fault(fakekube.Fault{Verb: verb, Status: http.StatusForbidden})
		if err := src.checkAccess(t.Context()); !isForbidden(err) {
			t.Errorf("%s is forbidden: got %v", verb, err)
		}
		restore()
	}
}

func TestIsEverythingForbidden_RequiresTwoKindsThatWereSynced(t *testing.T) {
	t.Parallel()
	for _, synced := range [][]string{{"cm"}, {"pod"}, {"cm", "pod"}} {
		f, _, proxy := newProxiedFakeFixture(t, "default")
		watches := map[string]*kindWatch{"cm": f.newKindWatch("cm"), "pod": f.newKindWatch("pod")}
		for _, kind := range synced {
			w := watches[kind]
			w.state.setProbeTarget(w.mapping, w.namespaces)
			w.state.setLastSyncedListWatcher(&listWatcher{})
		}

		proxy.failPaths(http.StatusForbidden, "")
		if got := watches["cm"].isEverythingForbidden(t.Context()); got != (len(synced) == 2) {
			t.Errorf("%v were synced: got %t", synced, got)
		}
	}
}
