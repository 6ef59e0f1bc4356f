package cluster

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestSetStandby_StopsAndResumesWatches(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), nil)
	f.createNamespace()
	manifests := defaultKindManifests()
	f.create(f.namespace, manifests["service"])
	if _, known := f.cluster.ListDuration(); known {
		t.Error("list duration is known before the first list")
	}
	f.run()
	kinds := cats.DefaultTypes()
	f.eventually("all kinds are live", func() bool { return f.sink.isLive(kinds...) })
	// The duration includes the lists of namespaces and CRDs, which can finish last.
	f.eventually("the list duration is known", func() bool {
		duration, known := f.cluster.ListDuration()
		return known && duration > 0
	})
	f.cluster.SetStandby(true)
	isSuspended := func(k KindStatus) bool { return k.State == "resting" || !slices.Contains(kinds, k.Kind) }
	f.eventually("no kind is watched", func() bool {
		return !slices.ContainsFunc(f.cluster.Status().Kinds, func(k KindStatus) bool { return !isSuspended(k) })
	})
	for _, kind := range kinds { // The sink is notified after the state is set.
		f.eventually(string(kind)+" does not count as complete", func() bool { return !f.sink.isLive(kind) })
	}
	f.remove(f.namespace, "Service", "each")
	f.create(f.namespace, manifests["job"])
	path := f.namespace + "/each"
	if f.sink.object("service", path) == nil || f.sink.object("job", path) != nil {
		t.Error("a change came while nothing was watched")
	}
	f.cluster.SetStandby(false)
	f.eventually("all kinds are live again", func() bool { return f.sink.isLive(kinds...) })
	if f.sink.object("service", path) != nil || f.sink.object("job", path) == nil {
		t.Error("what changed meanwhile is missing")
	}
	f.remove(f.namespace, "Job", "each")
	f.eventually("the job is gone", func() bool { return f.sink.object("job", path) == nil })

	// A kind that is removed from the policy is dropped even during standby.
	f.cluster.SetStandby(true)
	f.eventually("the cluster is on standby again", func() bool { return !f.sink.isLive("pod") })
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{OmitKinds: []string{"job"}})
	f.eventually("jobs are dropped", func() bool { return f.dropReason("job") != "" })
	f.cluster.SetStandby(false)
	f.eventually("the others are live again", func() bool {
		return f.sink.isLive(slices.DeleteFunc(slices.Clone(kinds), func(t cats.Type) bool { return t == "job" })...)
	})
	if f.sink.isLive("job") {
		t.Error("jobs came back")
	}
}

// A restart of the watch would restart the denial's grace period.
func TestSetStandby_KeepsWatchOfForbiddenKind(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	f.cluster.stateForKind("secret").setState("forbidden", nil)
	f.cluster.stateForKind("pod").recordList(0, []string{"default"}, 0)
	r := &watchManager{cluster: f.cluster, sink: f.sink, watches: map[cats.Type]*watchHandle{}}
	want := map[cats.Type]bool{"secret": false, "pod": false, "service": true}
	kinds := map[cats.Type]*meta.RESTMapping{}
	for kind := range want {
		done := make(chan struct{})
		r.watches[kind] = &watchHandle{cancel: func() { close(done) }, done: done}
		kinds[kind] = nil
	}

	r.suspendKinds(kinds)
	for kind, isSuspended := range want {
		if r.watches[kind].suspended != isSuspended {
			t.Errorf("%s is suspended: %t", kind, !isSuspended)
		}
	}
}
