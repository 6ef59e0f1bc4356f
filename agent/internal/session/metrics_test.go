package session

import (
	"strconv"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMetrics_RecordCommittedEvents(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	registry := prometheus.NewRegistry()
	registry.MustRegister(a.Collectors()...)
	sink := watchPods(t, a)
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	inventory := must.Receive(t, waitTimeout, "the inventory stream", p.inventory)
	sink.SetWatchedKinds([]cats.Type{"pod"})
	sink.Begin("pod")
	sink.MarkSynced("pod")
	// value returns the value of a gauge or counter, or the sample count of a histogram.
	value := func(name string) float64 {
		t.Helper()
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			if m := f.GetMetric()[0]; f.GetName() == "fairlead_agent_"+name {
				return m.GetGauge().GetValue() + m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
		t.Fatal("no metric ", name)
		return 0
	}
	count := func() float64 { return value("commit_seconds") }
	ack := func(f *linkv1.InventoryUp) {
		inventory.mustSend(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Ack{Ack: &linkv1.Ack{Account: "a",
			Epoch: 1, Seq: f.GetSeq()}}})
	}
	must.ReceiveFirst(t, waitTimeout, "the digest of pods", inventory.up, func(f *linkv1.InventoryUp) bool {
		ack(f)
		rowGroup := f.GetDigest().GetGroup()
		inventory.mustSend(&linkv1.InventoryDown{Frame: &linkv1.InventoryDown_Verdict{Verdict: &linkv1.Verdict{
			Account: "a", Epoch: 1, Seq: f.GetSeq(), Group: rowGroup, Equal: true}}})
		return rowGroup.GetType() == "pod"
	})
	if err := sink.Put(t.Context(), newPod("one", "first")); err != nil {
		t.Fatal(err)
	}
	frame := must.ReceiveFirst(t, waitTimeout, "the pod", inventory.up, func(f *linkv1.InventoryUp) bool {
		return len(f.GetBatch().GetChanges()) > 0
	})
	if n := count(); n != 0 {
		t.Errorf("%v events count as committed before the acknowledgment", n)
	}
	if value("outbox_bytes") == 0 || value("outbox_changes") == 0 || value("connected") != 1 {
		t.Error("nothing is in the outbox, and the bridge has not acknowledged")
	}
	ack(frame)
	must.Eventually(t, waitTimeout, "the commit is counted", func() bool { return count() == 1 })
	if err := sink.Put(t.Context(), newPod("one", "first")); err != nil { // The pod is unchanged.
		t.Fatal(err)
	}
	if value("objects_unchanged_total") != 1 {
		t.Error("an object that changed nothing is not counted as such")
	}
	if n := count(); n != 1 {
		t.Errorf("%v commits of an event that changed nothing", n-1)
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	if problems, err := promlint.NewWithMetricFamilies(families).Lint(); err != nil || len(problems) > 0 {
		t.Error(problems, err)
	}
}

func TestMetrics_LimitKindLabels(t *testing.T) {
	limiter := kindLabelLimiter{seen: map[string]bool{}}
	for i := range maxKindLabels {
		limiter.label(strconv.Itoa(i))
	}
	for kind, want := range map[string]string{"0": "0", "new": "other"} {
		if got := limiter.label(kind); got != want {
			t.Errorf("kind %q has the label %q, want %q", kind, got, want)
		}
	}
}
