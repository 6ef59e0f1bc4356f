package cluster

import (
	"context"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

func TestStartNamespaces_StartsNothingAfterRoundEnds(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	r := &syncRound{kindWatch: &kindWatch{cluster: f.cluster, scopes: []*namespaceScope{{namespace: "default"}}}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	var g errgroup.Group
	releases := 0
	r.startNamespaces(ctx, &g, listSlot{release: func() { releases++ }})
	if err := g.Wait(); err != nil || releases != 1 {
		t.Errorf("got %v and %d releases of the slot, want no error and one release", err, releases)
	}
}

// partialSink is a recordingSink that counts the calls of MarkPartlySynced.
type partialSink struct {
	*recordingSink

	partialSyncs atomic.Int32
}

func (s *partialSink) MarkPartlySynced(cats.Type) { s.partialSyncs.Add(1) }

func TestSyncRound_DeletesResourcesOfInterruptedList(t *testing.T) {
	t.Parallel()
	f, fake, proxy := newProxiedFakeFixture(t, "working", "default")
	for _, name := range []string{"a", "b"} {
		must.NoError(t, fake.Put("configmaps", "default", name, []byte(`{}`)))
	}
	proxy.stubResponses(-1, isContinuation, fixedResponse(http.StatusInternalServerError, ""))
	sink := &partialSink{recordingSink: f.sink}
	f.runWithSink(sink)
	f.awaitFailures("configMap/default")
	f.eventually("the other namespace is released", func() bool { return sink.partialSyncs.Load() > 0 })
	if n := sink.partialSyncs.Load(); n != 1 || f.sink.isLive("configMap") {
		t.Errorf("got %d partial syncs, want one and no complete sync", n)
	}

	// The rest fits on one page, so the next list succeeds. No event reports the deletion.
	fake.Delete("configmaps", "default", "a")
	f.eventually("the kind is live", func() bool { return f.sink.isLive("configMap") })
	if paths := f.sink.paths("configMap", "default"); !slices.Equal(paths, []string{"default/b", "default/c"}) {
		t.Errorf("got %v", paths)
	}
}

func TestSyncRound_EndsWithDenialOnlyIfEveryNamespaceIsForbidden(t *testing.T) {
	t.Parallel()
	denial := apierrors.NewForbidden(namespaceResource.GroupResource(), "", io.EOF)
	for _, errs := range [][2]error{{denial, io.EOF}, {io.EOF, denial}} {
		r := &syncRound{kindWatch: &kindWatch{namespaces: []string{"a", "b"}}, phases: map[string]namespacePhase{}}
		must.NoError(t, r.recordFailure("a", phaseFailed, errs[0]))
		if err := r.recordFailure("b", phaseFailed, errs[1]); err == nil || isForbidden(err) {
			t.Errorf("%v: got %v", errs, err)
		}
	}
}

func TestSyncRound_IsLiveOnlyIfNoNamespaceHasStaleRows(t *testing.T) {
	t.Parallel()
	for cause, want := range map[failureCause]string{causeServerError: "waiting", causeOmitted: "live"} {
		f, _, _ := newFakeKubeFixture(t)
		r := &syncRound{kindWatch: f.newKindWatch("cm"), synced: true}
		r.state.setState("waiting", io.EOF)
		r.reportFailure("other", cause, io.EOF)
		r.markRecovered("default")
		if got := r.state.snapshot().State; got != want {
			t.Errorf("%s in another namespace: got %s, want %s", cause, got, want)
		}
	}
}
