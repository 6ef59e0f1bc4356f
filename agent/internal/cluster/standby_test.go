package cluster

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestSetStandby_StopsAndResumesWatches(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), nil)
	b.createNamespace()
	manifests := defaultKindManifests()
	b.create(b.namespace, manifests["service"])
	if _, known := b.cluster.ListDuration(); known {
		t.Error("list duration is known before the first list")
	}
	b.run()
	kinds := cats.DefaultTypes()
	b.eventually("all kinds are live", func() bool { return b.sink.isLive(kinds...) })
	if duration, known := b.cluster.ListDuration(); !known || duration <= 0 {
		t.Errorf("they were listed in %s, known: %t", duration, known)
	}
	b.cluster.SetStandby(true)
	isSuspended := func(k KindStatus) bool { return k.State == "resting" || !slices.Contains(kinds, k.Kind) }
	b.eventually("no kind is watched", func() bool {
		return !slices.ContainsFunc(b.cluster.Status().Kinds, func(k KindStatus) bool { return !isSuspended(k) })
	})
	for _, kind := range kinds { // The sink is notified after the state is set.
		b.eventually(string(kind)+" does not count as complete", func() bool { return !b.sink.isLive(kind) })
	}
	b.remove(b.namespace, "Service", "each")
	b.create(b.namespace, manifests["job"])
	path := b.namespace + "/each"
	if b.sink.object("service", path) == nil || b.sink.object("job", path) != nil {
		t.Error("a change came while nothing was watched")
	}
	b.cluster.SetStandby(false)
	b.eventually("all kinds are live again", func() bool { return b.sink.isLive(kinds...) })
	if b.sink.object("service", path) != nil || b.sink.object("job", path) == nil {
		t.Error("what changed meanwhile is missing")
	}
	b.remove(b.namespace, "Job", "each")
	b.eventually("the job is gone", func() bool { return b.sink.object("job", path) == nil })

	// A kind that is removed from the policy is dropped even during standby.
	b.cluster.SetStandby(true)
	b.eventually("the cluster is on standby again", func() bool { return !b.sink.isLive("pod") })
	b.cluster.SetCachePolicy(&linkv1.CachePolicy{OmitKinds: []string{"job"}})
	b.eventually("jobs are dropped", func() bool { return b.dropReason("job") != "" })
	b.cluster.SetStandby(false)
	b.eventually("the others are live again", func() bool {
		return b.sink.isLive(slices.DeleteFunc(slices.Clone(kinds), func(t cats.Type) bool { return t == "job" })...)
	})
	if b.sink.isLive("job") {
		t.Error("jobs came back")
	}
}
