package session

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

type inventoryStream = fakeStream[linkv1.InventoryUp, linkv1.InventoryDown]

func ackFrame(f *linkv1.InventoryUp) *linkv1.InventoryDown {
	return &linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Ack{Ack: &linkv1.Ack{Account: f.GetAccount(),
		Epoch: f.GetEpoch(), Seq: f.GetSeq()}}}
}

func creditFrame(bytes uint64) *linkv1.InventoryDown {
	return &linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Credit{Credit: &linkv1.Credit{Bytes: bytes}}}
}

// ackUntil acknowledges every frame and reports every digest as equal, until a frame matches.
func ackUntil(t *testing.T, w *inventoryStream, what string, match func(*linkv1.InventoryUp) bool) *linkv1.InventoryUp {
	t.Helper()
	return must.ReceiveFirst(t, waitTimeout, what, w.up, func(f *linkv1.InventoryUp) bool {
		t.Helper()
		if d := f.GetDigest(); d != nil {
			w.mustSend(&linkv1.InventoryDown{
				Frame: &linkv1.InventoryDown_Verdict{Verdict: &linkv1.Verdict{Account: f.GetAccount(),
					Epoch: f.GetEpoch(), Seq: f.GetSeq(), Group: d.GetGroup(), Equal: true}}})
		}
		w.mustSend(ackFrame(f))
		w.mustSend(creditFrame(1 << 30))
		return match(f)
	})
}

// watchPods reports a completely listed pod kind to the agent's sink, and returns the sink.
func watchPods(t *testing.T, a *testAgent) cluster.Sink {
	t.Helper()
	sink := must.Receive(t, waitTimeout, "the cluster's sink", a.sink)
	sink.SetWatchedKinds([]cats.Type{"pod"})
	sink.Begin("pod")
	sink.MarkSynced("pod")
	return sink
}

func isDigestOf(typ string) func(*linkv1.InventoryUp) bool {
	return func(f *linkv1.InventoryUp) bool { return f.GetDigest().GetGroup().GetType() == typ }
}

// Discovery was incomplete at first, so the initial list of kinds included one that does not exist.
func TestApplications_CompleteWithoutNonexistentKind(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	sink := must.Receive(t, waitTimeout, "the cluster's sink", a.sink)
	sink.SetWatchedKinds([]cats.Type{"pod", "podPreset"})
	a.sink <- sink
	watchPods(t, a)
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	ackUntil(t, must.Receive(t, waitTimeout, "the inventory stream", p.inventory), "the digest of applications",
		isDigestOf("applications"))
}

// The CRD has outlived its conversion webhook. Custom resources never create applications.
func TestApplications_CompleteWithoutUnlistableCustomKind(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	sink := must.Receive(t, waitTimeout, "the cluster's sink", a.sink)
	sink.SetWatchedKinds([]cats.Type{"pod", "Relic.example.com"})
	sink.Begin("pod")
	sink.MarkSynced("pod")
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	ackUntil(t, must.Receive(t, waitTimeout, "the inventory stream", p.inventory), "the digest of applications",
		isDigestOf("applications"))
}

func TestPut_BlocksWhileOutboxIsFull(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	sink := watchPods(t, a)
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	w := must.Receive(t, waitTimeout, "the inventory stream", p.inventory)
	ackUntil(t, w, "the digest of pods", isDigestOf("pod"))
	const objects = 120
	var put atomic.Int64
	done := make(chan error, 1)
	go func() {
		for i := range objects {
			if err := sink.Put(t.Context(), newPod(fmt.Sprint("p", i), strings.Repeat("x", 300<<10))); err != nil {
				done <- err
				return
			}
			put.Add(1)
		}
		done <- nil
	}()
	full := func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return !a.stateMachine.HasOutboxSpace("a")
	}
	must.Eventually(t, waitTimeout, "the outbox is full", full)
	if n := put.Load(); n >= objects {
		t.Fatalf("all %d objects were taken, nothing waits", n)
	}
	canceledCtx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := sink.(cluster.BoundedSink).Admit(canceledCtx, func(context.Context) {}); err == nil {
		t.Error("a full outbox reports free space")
	}
	if err := sink.Put(canceledCtx, newPod("extra", "")); err == nil {
		t.Error("a full outbox accepted an object")
	}
	seen := map[string]bool{}
	for len(seen) < objects {
		f := ackUntil(t, w, "a batch", func(f *linkv1.InventoryUp) bool { return f.GetBatch() != nil })
		for _, c := range f.GetBatch().GetChanges() {
			if k := c.GetPutRow().GetKey(); k.GetType() == "pod" {
				seen[k.GetName()] = true
			}
		}
	}
	if err := must.Receive(t, waitTimeout, "the last object", done); err != nil {
		t.Error(err)
	}
	must.Eventually(t, waitTimeout, "the outbox has free space again", func() bool { return !full() })
}

func TestPut_UnblocksOnCancel(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	sink := watchPods(t, a)
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	w := must.Receive(t, waitTimeout, "the inventory stream", p.inventory)
	ackUntil(t, w, "the digest of pods", isDigestOf("pod"))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() {
		for i := 0; ; i++ {
			if err := sink.Put(ctx, newPod(fmt.Sprint("p", i), strings.Repeat("x", 300<<10))); err != nil {
				done <- err
				return
			}
		}
	}()
	must.Eventually(t, waitTimeout, "the outbox is full", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return !a.stateMachine.HasOutboxSpace("a")
	})
	cancel()
	if err := must.Receive(t, waitTimeout, "Put to return", done); err == nil {
		t.Error("Put did not return the context's error")
	}
}

func TestFetch_SendsOnlyExistingObjects(t *testing.T) {
	b := newFakeBridge(t)
	fetched := make(chan []cats.Key, 10)
	a := startAgent(t, b.address, func(_ *Config, s *fakeBackend) {
		s.fetch = func(_ context.Context, _ cats.Type, keys []cats.Key,
			each func(cats.Key, map[string]any, error) error) error {
			fetched <- keys
			for _, k := range keys {
				var obj map[string]any
				var err error
				switch k.Name {
				case "there":
					obj = newPod("there", "old")
				case "gone":
					err = apierrors.NewNotFound(schema.GroupResource{Resource: "pods"}, k.Name)
				default:
					err = errBroken
				}
				if err := each(k, obj, err); err != nil {
					return err
				}
			}
			return nil
		}
	})
	sink := watchPods(t, a)
	for _, name := range []string{"there", "gone", "hidden"} {
		if err := sink.Put(t.Context(), newPod(name, "old")); err != nil {
			t.Fatal(err)
		}
	}
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	w := must.Receive(t, waitTimeout, "the inventory stream", p.inventory)
	d := must.ReceiveFirst(t, waitTimeout, "the digest of pods", w.up, isDigestOf("pod"))
	if d.GetDigest().GetCount() != 3 {
		t.Errorf("digest %v", d)
	}
	w.mustSend(ackFrame(d))
	w.mustSend(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Want{Want: &linkv1.Want{Account: "a", Epoch: 1,
		Group: d.GetDigest().GetGroup(), Keys: []string{"n/gone", "n/hidden", "n/never was", "n/there"}}}})
	if keys := must.Receive(t, waitTimeout, "a fetch", fetched); len(keys) < 3 {
		t.Errorf("asked for %v", keys)
	}
	f := ackUntil(t, w, "a batch with the existing pod", func(f *linkv1.InventoryUp) bool {
		for _, c := range f.GetBatch().GetChanges() {
			if c.GetPutRow().GetKey().GetType() == "pod" {
				return true
			}
		}
		return false
	})
	for _, c := range f.GetBatch().GetChanges() {
		if k := c.GetPutRow().GetKey(); k.GetType() == "pod" &&
			(k.GetName() != "there" || !strings.Contains(string(c.GetPutRow().GetBody()), `old`)) {
			t.Errorf("sent %v", c)
		}
		if c.GetDeleteRow().GetType() == "pod" {
			t.Errorf("%s was deleted because it could not be read", c.GetDeleteRow().GetName())
		}
	}
}

func TestFacts_AreSentInEachSession(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	sink := must.Receive(t, waitTimeout, "the cluster's sink", a.sink)
	sink.SetClusterInfo(&linkv1.Facts{Account: "a", Namespaces: []string{"x"}})
	isFacts := func(f *linkv1.SessionUp) bool { return f.GetFacts() != nil }
	for range 2 {
		p := b.nextSession()
		p.sendWelcome(1 << 20)
		if f := must.ReceiveFirst(t, waitTimeout, "facts", p.up, isFacts).GetFacts(); f.GetNamespaces()[0] != "x" {
			t.Errorf("%v", f)
		}
		p.end()
	}
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	must.ReceiveFirst(t, waitTimeout, "facts", p.up, isFacts)
	sink.SetClusterInfo(&linkv1.Facts{Account: "a", Namespaces: []string{"y"}})
	if f := must.ReceiveFirst(t, waitTimeout, "newer facts", p.up, isFacts).GetFacts(); f.GetNamespaces()[0] != "y" {
		t.Errorf("%v", f)
	}
}
