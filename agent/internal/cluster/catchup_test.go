package cluster

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// startCatchUp runs CatchUp in the background. The returned channel is closed when CatchUp returns.
func (f *fixture) startCatchUp(t cats.Type) <-chan struct{} {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	since, done := time.Now(), make(chan struct{})
	go func() {
		defer cancel()
		defer close(done)
		if err := f.cluster.CatchUp(ctx, t, since); err != nil {
			f.t.Errorf("kind %s did not catch up: %v", t, err)
		}
	}()
	f.t.Cleanup(func() { <-done })
	return done
}

func (f *fixture) consistently(what string, condition func() bool) {
	f.t.Helper()
	for range 20 {
		if !condition() {
			f.t.Fatalf("condition became false: %s", what)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func isOpen(done <-chan struct{}) bool {
	select {
	case <-done:
		return false
	default:
		return true
	}
}

func TestCatchUp_WaitsForLaggingWatch(t *testing.T) {
	f, _ := newFaultFixture(t)
	f.cluster.timing.catchUpTimeout = time.Hour
	f.run()
	f.waitForSync()
	hold := make(chan struct{})
	f.sink.withLock(func() { f.sink.blockers["configMap"] = hold })
	f.create(f.namespace, configMap("late"))
	done := f.startCatchUp("configMap")
	f.consistently("CatchUp waits for the pending event", func() bool { return isOpen(done) })
	close(hold)
	<-done
	if f.sink.object("configMap", f.namespace+"/late") == nil || f.listCount() != 1 {
		t.Errorf("the object is not known, or the kind was listed again (%d listings)", f.listCount())
	}
}

func TestCatchUp_RetriesFailedReadOfRevision(t *testing.T) {
	f, m := newFaultFixture(t)
	f.cluster.timing.catchUpTimeout = 200 * time.Millisecond
	f.run()
	f.waitForSync()
	readsRevision := func(q url.Values) bool { return q.Get("limit") == "1" }
	before := len(m.queries(readsRevision))
	m.stubResponses(1, readsRevision, fixedResponse(http.StatusBadRequest, ""))
	<-f.startCatchUp("configMap")
	if reads := len(m.queries(readsRevision)) - before; reads < 2 {
		t.Errorf("read the revision %d times, want a retry", reads)
	}
}

func TestCatchUp_RelistsWhenWatchIsSilent(t *testing.T) {
	f, m := newFaultFixture(t)
	f.cluster.timing.catchUpTimeout = 200 * time.Millisecond
	silence := make(chan struct{})
	t.Cleanup(func() { close(silence) })
	m.mu.Lock()
	silent := true
	m.configMapHandler = func(w http.ResponseWriter, r *http.Request) bool {
		if !isWatch(r.URL.Query()) || !silent {
			return false
		}
		silent = false
		w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(w).Flush()
		select {
		case <-silence:
		case <-r.Context().Done():
		}
		return true
	}
	m.mu.Unlock()
	f.run()
	f.waitForSync()
	f.create(f.namespace, configMap("late"))
	f.consistently("the watch delivers no events", func() bool {
		return f.sink.object("configMap", f.namespace+"/late") == nil
	})
	<-f.startCatchUp("configMap")
	if f.sink.object("configMap", f.namespace+"/late") == nil || f.listCount() != 2 {
		t.Errorf("the object is not known after %d listings", f.listCount())
	}
	// A list that started after since needs no further requests.
	all := func(url.Values) bool { return true }
	requestsBefore := len(m.queries(all))
	since := time.Now().Add(-time.Hour)
	if err := f.cluster.CatchUp(t.Context(), "configMap", since); err != nil {
		t.Error(err)
	}
	if requestsAfter := len(m.queries(all)); requestsAfter != requestsBefore {
		t.Errorf("%d more requests", requestsAfter-requestsBefore)
	}
}

// The new kind's rows may already exist, because another replica can discover it first.
func TestCatchUp_DiscoversNewKind(t *testing.T) {
	const kind = "Gadget.late.example.com"
	f := newFixtureWithPolicy(t, &linkv1.CachePolicy{All: true}, nil)
	f.createNamespace()
	f.run()
	f.eventually("kinds are live", func() bool { return f.sink.isLive("configMap", "customResourceDefinition") })
	f.create("", strings.NewReplacer("crontabs", "gadgets", "crontab", "gadget", "CronTab", "Gadget",
		"watch.example.com", "late.example.com", "wct", "gdg").Replace(cronTabCRD()))
	t.Cleanup(func() { f.remove("", "CustomResourceDefinition", "gadgets.late.example.com") })
	gadgets := f.admin.Resource(schema.GroupVersionResource{Group: "late.example.com", Version: "v1",
		Resource: "gadgets"})
	f.eventually("the API server has the kind", func() bool {
		_, err := gadgets.List(context.Background(), metav1.ListOptions{})
		return err == nil
	})
	<-f.startCatchUp(kind)
	if !slices.Contains(f.watchedKinds(), kind) || !f.sink.isLive(kind) {
		t.Errorf("it is not watched: %v", f.watchedKinds())
	}
	<-f.startCatchUp("Unheard.of.example.com") // CatchUp returns for a kind that does not exist.
}

func TestCatchUpWait_SharesTimeoutAmongQueuedKinds(t *testing.T) {
	const timeout = 3 * time.Second
	var elapsed time.Duration
	for range 11 {
		elapsed += catchUpWait(timeout, elapsed)
	}
	if first := catchUpWait(timeout, 0); first != timeout || elapsed != 2*timeout {
		t.Errorf("the first idle kind waits %s, and 11 wait %s; want %s and %s", first, elapsed, timeout, 2*timeout)
	}
}

func TestCatchUp_FailsIfCanceledBeforeKindIsCurrent(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for name, prepare := range map[string]func(*Cluster){
		"waits for discovery": func(*Cluster) {},
		"waits for a list":    func(c *Cluster) { c.watchedKinds = []cats.Type{"configMap"} },
		"waits for the CRDs": func(c *Cluster) {
			c.SetCachePolicy(&linkv1.CachePolicy{All: true})
			c.crdsLoaded = true
			c.discoveryProgress.markSynced(time.Now().Add(time.Hour)) // Only the CRD names are outdated.
		},
		"reads the revision": func(c *Cluster) {
			c.watchedKinds = []cats.Type{"configMap"}
			c.stateForKind("configMap").progress.markSynced(time.Now().Add(-time.Hour))
		},
	} {
		f, _, _ := newFakeKubeFixture(t)
		prepare(f.cluster)
		if err := f.cluster.CatchUp(ctx, "configMap", time.Now()); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestHasReachedRevision_RequiresCompleteListAndEveryNamespace(t *testing.T) {
	for _, test := range []struct {
		reached, revision string
		isListing, want   bool
	}{
		{reached: "10", revision: "10", want: true},
		{reached: "9", revision: "10"},
		{reached: "opaque", revision: "10"},
		{reached: "10", revision: "opaque"},
		{reached: "10", revision: "10", isListing: true},
	} {
		p := &syncProgress{revisions: map[string]string{"a": "20", "b": test.reached}}
		if !test.isListing {
			p.markSynced(time.Now())
		}
		if got := p.hasReachedRevision(test.revision); got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}
