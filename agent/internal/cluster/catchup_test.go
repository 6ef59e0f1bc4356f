package cluster

import (
	"context"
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
func (b *fixture) startCatchUp(t cats.Type) <-chan struct{} {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	since, done := time.Now(), make(chan struct{})
	go func() {
		defer cancel()
		defer close(done)
		if err := b.cluster.CatchUp(ctx, t, since); err != nil {
			b.t.Errorf("kind %s did not catch up: %v", t, err)
		}
	}()
	b.t.Cleanup(func() { <-done })
	return done
}

func (b *fixture) consistently(what string, condition func() bool) {
	b.t.Helper()
	for range 20 {
		if !condition() {
			b.t.Fatalf("condition became false: %s", what)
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
	b, _ := newFaultFixture(t)
	b.cluster.timing.catchUpTimeout = time.Hour
	b.run()
	b.waitForSync()
	hold := make(chan struct{})
	b.sink.withLock(func() { b.sink.blockers["configMap"] = hold })
	b.create(b.namespace, configMap("late"))
	done := b.startCatchUp("configMap")
	b.consistently("CatchUp waits for the pending event", func() bool { return isOpen(done) })
	close(hold)
	<-done
	if b.sink.object("configMap", b.namespace+"/late") == nil || b.listCount() != 1 {
		t.Errorf("the object is not known, or the kind was listed again (%d listings)", b.listCount())
	}
}

func TestCatchUp_RelistsWhenWatchIsSilent(t *testing.T) {
	b, m := newFaultFixture(t)
	b.cluster.timing.catchUpTimeout = 200 * time.Millisecond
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
	b.run()
	b.waitForSync()
	b.create(b.namespace, configMap("late"))
	b.consistently("the watch delivers no events", func() bool {
		return b.sink.object("configMap", b.namespace+"/late") == nil
	})
	<-b.startCatchUp("configMap")
	if b.sink.object("configMap", b.namespace+"/late") == nil || b.listCount() != 2 {
		t.Errorf("the object is not known after %d listings", b.listCount())
	}
	// A list that started after since needs no further requests.
	all := func(url.Values) bool { return true }
	requestsBefore := len(m.queries(all))
	since := time.Now().Add(-time.Hour)
	if err := b.cluster.CatchUp(t.Context(), "configMap", since); err != nil {
		t.Error(err)
	}
	if requestsAfter := len(m.queries(all)); requestsAfter != requestsBefore {
		t.Errorf("%d more requests", requestsAfter-requestsBefore)
	}
}

// The new kind's rows may already exist, because another replica can discover it first.
func TestCatchUp_DiscoversNewKind(t *testing.T) {
	const kind = "Gadget.late.example.com"
	b := newFixtureWithPolicy(t, &linkv1.CachePolicy{All: true}, nil)
	b.createNamespace()
	b.run()
	b.eventually("kinds are live", func() bool { return b.sink.isLive("configMap", "customResourceDefinition") })
	b.create("", strings.NewReplacer("crontabs", "gadgets", "crontab", "gadget", "CronTab", "Gadget",
		"watch.example.com", "late.example.com", "wct", "gdg").Replace(cronTabCRD()))
	t.Cleanup(func() { b.remove("", "CustomResourceDefinition", "gadgets.late.example.com") })
	gadgets := b.admin.Resource(schema.GroupVersionResource{Group: "late.example.com", Version: "v1",
		Resource: "gadgets"})
	b.eventually("the API server has the kind", func() bool {
		_, err := gadgets.List(context.Background(), metav1.ListOptions{})
		return err == nil
	})
	<-b.startCatchUp(kind)
	if !slices.Contains(b.watchedKinds(), kind) || !b.sink.isLive(kind) {
		t.Errorf("it is not watched: %v", b.watchedKinds())
	}
	<-b.startCatchUp("Unheard.of.example.com") // CatchUp returns for a kind that does not exist.
}
