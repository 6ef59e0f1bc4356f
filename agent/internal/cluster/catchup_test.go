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

// caughtUp calls CatchUp; the channel is closed when it returns.
func (b *bench) caughtUp(t cats.Type) <-chan struct{} {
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

func (b *bench) stays(what string, is func() bool) {
	b.t.Helper()
	for range 20 {
		if !is() {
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

func TestALateWatchCatchesUpWhenItHasToldWhatWasThere(t *testing.T) {
	b, _ := meddled(t)
	b.cluster.timing.catchUpTimeout = time.Hour
	b.run()
	b.complete()
	hold := make(chan struct{})
	b.sink.get(func() { b.sink.hold["configMap"] = hold })
	b.make(b.namespace, configMap("late"))
	done := b.caughtUp("configMap")
	b.stays("CatchUp waits for the pending event", func() bool { return isOpen(done) })
	close(hold)
	<-done
	if b.sink.object("configMap", b.namespace+"/late") == nil || b.begins() != 1 {
		t.Errorf("the object is not known, or the kind was listed again (%d listings)", b.begins())
	}
}

func TestAKindWhoseWatchSaysNothingIsListedAgainToCatchUp(t *testing.T) {
	b, m := meddled(t)
	b.cluster.timing.catchUpTimeout = 200 * time.Millisecond
	silence := make(chan struct{})
	t.Cleanup(func() { close(silence) })
	m.mu.Lock()
	silent := true
	m.answer = func(w http.ResponseWriter, r *http.Request) bool {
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
	b.complete()
	b.make(b.namespace, configMap("late"))
	b.stays("the watch delivers no events", func() bool {
		return b.sink.object("configMap", b.namespace+"/late") == nil
	})
	<-b.caughtUp("configMap")
	if b.sink.object("configMap", b.namespace+"/late") == nil || b.begins() != 2 {
		t.Errorf("the object is not known after %d listings", b.begins())
	}
	// What was listed since is not asked for again.
	all := func(url.Values) bool { return true }
	asked := len(m.queries(all))
	since := time.Now().Add(-time.Hour)
	if err := b.cluster.CatchUp(t.Context(), "configMap", since); err != nil {
		t.Error(err)
	}
	if now := len(m.queries(all)); now != asked {
		t.Errorf("%d more requests", now-asked)
	}
}

// Its rows may be there already: another replica was quicker.
func TestANewKindIsWatchedOnceTheAccountHasCaughtUp(t *testing.T) {
	const kind = "Gadget.late.example.com"
	b := by(t, &linkv1.CachePolicy{All: true}, nil)
	b.makeNamespace()
	b.run()
	b.eventually("kinds are live", func() bool { return b.sink.isLive("configMap", "customResourceDefinition") })
	b.make("", strings.NewReplacer("crontabs", "gadgets", "crontab", "gadget", "CronTab", "Gadget",
		"watch.example.com", "late.example.com", "wct", "gdg").Replace(definition()))
	t.Cleanup(func() { b.remove("", "CustomResourceDefinition", "gadgets.late.example.com") })
	gadgets := b.admin.Resource(schema.GroupVersionResource{Group: "late.example.com", Version: "v1",
		Resource: "gadgets"})
	b.eventually("the API server has the kind", func() bool {
		_, err := gadgets.List(context.Background(), metav1.ListOptions{})
		return err == nil
	})
	<-b.caughtUp(kind)
	if !slices.Contains(b.watches(), kind) || !b.sink.isLive(kind) {
		t.Errorf("it is not watched: %v", b.watches())
	}
	<-b.caughtUp("Unheard.of.example.com") // returns, as there is none
}
