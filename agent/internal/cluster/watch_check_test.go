package cluster

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubemeta"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newCheckFixture returns a fixture that caches the ConfigMaps of one namespace through a fault proxy.
func newCheckFixture(t *testing.T) (*fixture, *faultProxy) {
	t.Helper()
	m, useProxy := startFaultProxy(t, controlPlaneKubeconfig(t))
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		useProxy(a, k)
		a.Namespaces, a.OnlyNamespaced = []string{"NAMESPACE"}, true
	})
	f.createNamespace()
	for i := range 5 {
		f.create(f.namespace, configMap(fmt.Sprintf("cm-%d", i)))
	}
	f.eventually("the controller has added its ConfigMap", func() bool {
		_, err := f.resourceClient(f.namespace, "ConfigMap").Get(t.Context(), "kube-root-ca.crt", metav1.GetOptions{})
		return err == nil
	})
	f.cluster.timing.watchCheckGracePeriod = 50 * time.Millisecond
	return f, m
}

func dropEvent([]byte) []byte { return nil }

// replaceWithBookmark drops an event, but reports its resource version as if nothing had been dropped.
func replaceWithBookmark(event []byte) []byte {
	_, rest, _ := bytes.Cut(event, []byte(`"resourceVersion":"`))
	version, _, _ := bytes.Cut(rest, []byte(`"`))
	return fmt.Appendf(nil, `{"type":"BOOKMARK","object":{"metadata":{"resourceVersion":%q}}}`+"\n", version)
}

func (f *fixture) updateConfigMap(name, value string) {
	f.t.Helper()
	if _, err := f.resourceClient(f.namespace, "ConfigMap").Patch(context.Background(), name, types.MergePatchType,
		fmt.Appendf(nil, `{"data":{"k":%q}}`, value), metav1.PatchOptions{}); err != nil {
		f.t.Error(err)
	}
}

func (f *fixture) cachedValue(name string) any {
	data, _ := f.sink.object("configMap", f.namespace+"/"+name)["data"].(map[string]any)
	return data["k"]
}

// check runs one check of the fixture's only watch.
func (f *fixture) check(mode listMode) checkOutcome {
	f.t.Helper()
	client, err := newInventoryClient(f.t.Context(), f.cluster.connection)
	must.NoError(f.t, err)
	return f.cluster.checkWatch(f.t.Context(), client, f.cluster.watchChecker.activeWatches()[0], mode, func() {})
}

func counterValue(t *testing.T, counters *prometheus.CounterVec, label string) float64 {
	t.Helper()
	var m dto.Metric
	must.NoError(t, counters.WithLabelValues(label).Write(&m))
	return m.GetCounter().GetValue()
}

func TestWatchCheck_RepairsSilentWatch(t *testing.T) {
	t.Parallel()
	for name, rewrite := range map[string]func([]byte) []byte{
		"without bookmarks": dropEvent, "with bookmarks": replaceWithBookmark,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, m := newCheckFixture(t)
			f.cluster.timing.watchCheckInterval = 100 * time.Millisecond
			m.rewriteWatchEvents(rewrite)
			f.run()
			f.waitForSync()
			f.updateConfigMap("cm-0", "changed")
			f.eventually("the update is cached", func() bool { return f.cachedValue("cm-0") == "changed" })
			f.remove(f.namespace, "ConfigMap", "cm-1")
			f.eventually("the deletion is cached", func() bool { return f.cachedValue("cm-1") == nil })
			f.create(f.namespace, configMap("late"))
			f.eventually("the creation is cached", func() bool { return f.cachedValue("late") == "v" })
			repairs := counterValue(t, f.cluster.sharedState.metrics.watchRepairs, repairMissedChanges)
			if logged := strings.Count(f.logs.String(), "watch missed changes"); logged < 1 || repairs < 1 {
				t.Errorf("%d repairs were logged, and %v were counted", logged, repairs)
			}
		})
	}
}

func TestWatchCheck_RelistsWhenRevisionGoesBack(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	m.rewriteWatchEvents(func([]byte) []byte { return replaceWithBookmark([]byte(`"resourceVersion":"999999999"`)) })
	f.run()
	f.waitForSync()
	f.updateConfigMap("cm-0", "changed")
	f.eventually("the watch is ahead of the cluster", func() bool {
		return f.cluster.watchChecker.activeWatches()[0].index.currentActivity().revision == "999999999"
	})
	f.cluster.runCheckRound(t.Context(), time.Nanosecond)
	f.eventually("the update is cached", func() bool { return f.cachedValue("cm-0") == "changed" })
	if n := counterValue(t, f.cluster.sharedState.metrics.watchRepairs, repairRestored); n != 1 {
		t.Errorf("%v restores were counted, want 1", n)
	}
}

func TestWatchCheck_AcceptsBusyCluster(t *testing.T) {
	t.Parallel()
	f, _ := newCheckFixture(t)
	f.cluster.timing.watchCheckGracePeriod = time.Minute
	f.run()
	f.waitForSync()
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	writers.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			f.updateConfigMap("cm-0", fmt.Sprint(i))
			f.create(f.namespace, configMap(fmt.Sprintf("churn-%d", i)))
			f.remove(f.namespace, "ConfigMap", fmt.Sprintf("churn-%d", i))
		}
	})
	for i := range 10 {
		if outcome := f.check(listMode{pageSize: 1 + i}); outcome.result != checkInSync {
			t.Fatalf("check %d: %+v", i, outcome)
		}
	}
}

func TestWatchCheck_IsPostponedWhileSinkIsFull(t *testing.T) {
	t.Parallel()
	f, _ := newCheckFixture(t)
	f.run()
	f.waitForSync()
	hold := make(chan struct{})
	defer close(hold)
	f.sink.withLock(func() { f.sink.blockers["configMap"] = hold })
	f.updateConfigMap("cm-0", "blocks the watch")
	f.eventually("the watch is blocked", func() bool { return f.sink.blockedCalls.Load() == 1 })
	f.updateConfigMap("cm-1", "is not read")
	if outcome := f.check(listMode{pageSize: cachedPageSize}); outcome.result != checkPostponed {
		t.Errorf("got %+v, want %s", outcome, checkPostponed)
	}
}

func TestWatchCheck_AcceptsResourcesThatAreNotCached(t *testing.T) {
	t.Parallel()
	f, _ := newCheckFixture(t)
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm"}, OnlySpinnakerManaged: true})
	f.run()
	f.eventually("the kind is live", func() bool { return f.sink.isLive("configMap") })
	if outcome := f.check(listMode{pageSize: cachedPageSize}); outcome.result != checkInSync {
		t.Errorf("got %+v, want %s", outcome, checkInSync)
	}
}

func TestWatchCheck_ConfirmsStaleListWithConsistentList(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	f.run()
	f.waitForSync()
	isFromCache := func(q url.Values) bool { return q.Get("resourceVersion") == "0" }
	m.stubResponses(-1, isFromCache, fixedResponse(http.StatusOK, `{"metadata":{"resourceVersion":"1"},"items":[]}`))
	outcome := f.check(listModeFor("v1.30.4", "configMap"))
	if outcome.result != checkInSync || len(m.queries(isFromCache)) != 1 {
		t.Errorf("got %+v after %d lists from the cache", outcome, len(m.queries(isFromCache)))
	}
}

func TestWatchCheck_ReportsFailedListAndKeepsWatch(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	f.run()
	f.waitForSync()
	m.stubResponses(-1, isFirstPage, fixedResponse(http.StatusTooManyRequests, "{}"))
	f.cluster.runCheckRound(t.Context(), time.Nanosecond)
	failed := counterValue(t, f.cluster.sharedState.metrics.watchChecks, string(checkFailed))
	if failed != 1 || f.listCount() != 1 || !strings.Contains(f.logs.String(), "cannot check watch") {
		t.Errorf("%v failures were counted, and the kind was listed %d times", failed, f.listCount())
	}
}

func TestListModeFor_AvoidsReadsFromEtcd(t *testing.T) {
	for serverVersion, want := range map[string]listMode{
		"":                    {allowStale: true, pageSize: pageSize},
		"v1.30.14-eks-3abbec": {allowStale: true, pageSize: pageSize},
		"v1.31.0":             {pageSize: cachedPageSize},
		"v1.34.1+k3s1":        {pageSize: cachedPageSize},
	} {
		if got := listModeFor(serverVersion, "pod"); got != want {
			t.Errorf("%q: got %+v, want %+v", serverVersion, got, want)
		}
	}
	if got := listModeFor("v1.34.1", eventCacheType); got.pageSize != pageSize {
		t.Errorf("Events are read in pages of %d", got.pageSize)
	}
}

func TestIsCatchingUp_DistinguishesLagFromSilence(t *testing.T) {
	previous := watchActivity{revision: "10", eventCount: 1}
	for name, c := range map[string]struct {
		current watchActivity
		want    bool
	}{
		"silent":                    {previous, false},
		"only bookmarks":            {watchActivity{revision: "15", eventCount: 1}, false},
		"delivers earlier events":   {watchActivity{revision: "15", eventCount: 2}, true},
		"waits for the sink":        {watchActivity{revision: "10", eventCount: 1, blocked: true}, true},
		"has passed the list":       {watchActivity{revision: "20", eventCount: 2}, false},
		"has a non-numeric version": {watchActivity{revision: "abc", eventCount: 2}, true},
	} {
		if got := isCatchingUp(previous, c.current, "20"); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestVersionIndex_FindsRecreatedResourceWithSameVersion(t *testing.T) {
	x := newVersionIndex()
	x.record(kubemeta.Item{Name: "web", UID: "old", ResourceVersion: "5"}, false)
	c := x.beginComparison()
	x.compareItem(c, kubemeta.Item{Name: "web", UID: "new", ResourceVersion: "5"})
	x.completeList(c)
	if n, _ := x.differences(c); n != 1 {
		t.Errorf("%d differences, want 1", n)
	}
}

func TestDueWatches_OrdersByUrgency(t *testing.T) {
	now, k := time.Now(), newWatchChecker()
	for name, age := range map[string]time.Duration{
		"new": time.Second, "due": time.Minute, "overdue": 2 * time.Minute, "blocked": time.Hour,
		"empty": 3 * time.Minute, "empty and overdue": 10 * time.Minute,
	} {
		w := &activeWatch{namespace: name, index: newVersionIndex(), checkedAt: now.Add(-age),
			hasFailure: func() bool { return false }}
		if !strings.HasPrefix(name, "empty") {
			w.index.record(kubemeta.Item{Name: "web"}, false)
		}
		if name == "blocked" {
			w.index.beginEvent()
		}
		k.watches[w] = true
	}
	for otherReplica, want := range map[bool][]string{
		false: {"empty and overdue", "overdue", "due", "empty"},
		true:  {"empty and overdue"},
	} {
		k.otherReplicaCaches.Store(otherReplica)
		var got []string
		for _, w := range k.dueWatches(now, time.Minute) {
			got = append(got, w.namespace)
		}
		if !slices.Equal(got, want) {
			t.Errorf("another replica caches: %v: got %q, want %q", otherReplica, got, want)
		}
	}
}

func TestWatchCheck_RunsWhenReplicaTakesOver(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	f.cluster.timing.watchCheckInterval = 24 * time.Hour
	f.cluster.SetOtherReplicaCaches(true)
	m.rewriteWatchEvents(dropEvent)
	f.run()
	f.waitForSync()
	f.cluster.watchChecker.activeWatches()[0].checkedAt = time.Now().Add(-24 * time.Hour)
	f.updateConfigMap("cm-0", "changed")
	f.cluster.SetOtherReplicaCaches(false)
	f.eventually("the update is cached", func() bool { return f.cachedValue("cm-0") == "changed" })
}

func TestWatchCheck_UsesHalfOfInventoryRate(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), nil)
	f.cluster.SetLimits(&linkv1.AccountSettings{InventoryRate: 6})
	if got := f.cluster.limits.watchCheckLimiter.Limit(); got != 3 {
		t.Errorf("checks may send %v requests per second, want 3", got)
	}
}

func TestWatchCheck_SkipsWatchThatIsKnownToFail(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	m.stubResponses(-1, isWatch,
		fixedResponse(http.StatusTooManyRequests, failureStatus(429, "TooManyRequests", "later")))
	f.run()
	f.awaitFailures("configMap/")
	f.updateConfigMap("cm-0", "changed")
	lists := len(m.queries(isFirstPage))
	f.cluster.runCheckRound(t.Context(), time.Nanosecond)
	if added := len(m.queries(isFirstPage)) - lists; added != 0 || strings.Contains(f.logs.String(), "missed changes") {
		t.Errorf("the check sent %d lists to a throttling API server, or blamed a silent watch", added)
	}
}

func TestWatchCheck_FailsIfListIsIncomplete(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t, "default")
	f.runUntilLive()
	for _, body := range []string{`{"items":[]}`, `{"metadata":{"resourceVersion":"7"},"items":[`} {
		proxy.stubResponses(-1, isFirstPage, fixedResponse(http.StatusOK, body))
		if outcome := f.check(listMode{pageSize: pageSize}); outcome.result != checkFailed {
			t.Errorf("%s: got %+v", body, outcome)
		}
	}
}

func TestWatchCheck_DoesNotBlameWatchThatStartedToFail(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	w := f.newKindWatch("cm")
	w.versionIndexes = newVersionIndexes(w.namespaces)
	defer w.registerForChecks(t.Context(), "default", "1")()
	w.reportFailure("default", causeTimeout, context.DeadlineExceeded)
	if outcome := f.check(listMode{pageSize: pageSize}); outcome.result != checkPostponed {
		t.Errorf("got %+v", outcome)
	}
}

// Nothing would ever clear the failure of a watch that has ended.
func TestWatchCheck_KeepsNoFailureOfEndedWatch(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	w := f.newKindWatch("cm")
	w.versionIndexes = newVersionIndexes(w.namespaces)
	unregister := w.registerForChecks(t.Context(), "default", "1")
	active := f.cluster.watchChecker.activeWatches()[0]
	f.cluster.infoCollector.reportCheckFailure(active, context.DeadlineExceeded)
	unregister()
	f.cluster.infoCollector.reportCheckFailure(active, context.DeadlineExceeded)
	if failures := f.cluster.Status().ListFailures; len(failures) > 0 {
		t.Errorf("got %v", failures)
	}
}

func TestWatchCheck_StartsNoCheckAfterInterval(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	f.cluster.timing.watchCheckInterval = 0 // Only the test starts rounds.
	f.run()
	var watches []*activeWatch
	f.eventually("several watches are due", func() bool {
		watches = f.cluster.watchChecker.dueWatches(time.Now(), time.Nanosecond)
		return f.sink.isLive("configMap", "pod") && len(watches) > 1
	})
	for _, w := range watches {
		w.checkedAt = time.Time{}
	}

	f.cluster.runCheckRound(t.Context(), time.Nanosecond)
	checked := slices.DeleteFunc(watches, func(w *activeWatch) bool { return w.checkedAt.IsZero() })
	if len(checked) != 1 {
		t.Errorf("checked %d watches, want only the most urgent watch", len(checked))
	}
}
