package cluster

import (
	"context"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

func TestRelist_ReadsWhatSilentWatchMissed(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	m.rewriteWatchEvents(dropEvent)
	f.run()
	f.waitForSync()
	for _, kind := range []cats.Type{"", "configMap"} {
		want := "changed for " + string(kind)
		f.updateConfigMap("cm-0", want)
		if failures := f.cluster.Relist(t.Context(), kind); len(failures) > 0 || f.cachedValue("cm-0") != want {
			t.Errorf("kind %q: the cached value is %q, and the failures are %v", kind, f.cachedValue("cm-0"), failures)
		}
	}
}

func TestRelist_ReportsKindThatCannotBeListed(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	f.run()
	f.waitForSync()
	m.stubResponses(-1, isFirstPage, fixedResponse(http.StatusInternalServerError,
		`{"kind":"Status","apiVersion":"v1","status":"Failure","message":"etcd is full","code":500}`))
	failures := f.cluster.Relist(t.Context(), "configMap")
	if len(failures) != 1 || failures[0].GetType() != "configMap" ||
		!strings.Contains(failures[0].GetReason(), "etcd is full") {
		t.Errorf("got the failures %v", failures)
	}
	if f.cachedValue("cm-0") != "v" {
		t.Error("the failed list deleted a cached resource")
	}
}

// A kind that releases its turn too early lets all kinds stop their watches at once.
func TestRelist_ReleasesTurnEarlyOnlyAfterFailure(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	f.cluster.timing.relistFailureDelay = 0
	f.run()
	f.waitForSync()
	releasesTurn := func() (isReleased bool) {
		f.cluster.relistKind(t.Context(), "configMap", time.Now(), func() { isReleased = true })
		return isReleased
	}
	if releasesTurn() {
		t.Error("a successful list released its turn early")
	}

	m.stubResponses(-1, isFirstPage, fixedResponse(http.StatusInternalServerError, ""))
	if !releasesTurn() {
		t.Error("a failing list kept its turn")
	}
}

func TestRelist_ReportsUnfinishedList(t *testing.T) {
	t.Parallel()
	f, _ := newCheckFixture(t)
	f.run()
	f.waitForSync()
	hold := make(chan struct{})
	defer close(hold)
	f.sink.withLock(func() { f.sink.blockers["configMap"] = hold })
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if failures := f.cluster.Relist(ctx, "configMap"); len(failures) != 1 ||
		!strings.Contains(failures[0].GetReason(), "did not finish") {
		t.Errorf("got the failures %v", failures)
	}
}

func TestRelist_WaitsForOtherNamespacesIfOneFails(t *testing.T) {
	t.Parallel()
	for name, status := range map[string]int{
		"Forbidden": http.StatusForbidden, "InternalError": http.StatusInternalServerError,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, proxy, working, broken := newTwoNamespaceFixture(t)
			proxy.rejectPaths(func(path string) bool { return strings.HasSuffix(path, broken+"/configmaps") }, status,
				failureStatus(status, name, "no"))
			f.run()
			f.awaitFailures("configMap/" + broken)
			if failures := f.cluster.Relist(t.Context(), "configMap"); len(failures) != 1 ||
				failures[0].GetNamespace() != broken {
				t.Errorf("got the failures %v, want only namespace %s", failures, broken)
			}

			hold := make(chan struct{})
			defer close(hold)
			f.sink.withLock(func() { f.sink.blockers["configMap"] = hold })
			ctx, cancel := context.WithTimeout(t.Context(), 2*relistPollInterval)
			defer cancel()
			if failures := f.cluster.Relist(ctx, "configMap"); len(failures) != 2 ||
				failures[1].GetNamespace() != "" || !strings.Contains(failures[1].GetReason(), "did not finish") {
				t.Errorf("the failures %v do not show that namespace %s was not listed", failures, working)
			}
		})
	}
}

func TestRelist_ReportsForbiddenNamespaceOnce(t *testing.T) {
	t.Parallel()
	f, proxy, _, deleted := newTwoNamespaceFixture(t)
	proxy.rejectPaths(func(path string) bool { return strings.Contains(path, "/"+deleted+"/") }, http.StatusForbidden,
		failureStatus(403, "Forbidden", "no role"))
	f.run()
	want := f.awaitFailures("/" + deleted).GetListFailures()[0].GetReason()
	for _, kind := range []cats.Type{"", "configMap"} {
		if failures := f.cluster.Relist(t.Context(), kind); len(failures) != 1 ||
			failures[0].GetNamespace() != deleted || failures[0].GetReason() != want {
			t.Errorf("kind %q: got the failures %v, want one with the reason %q", kind, failures, want)
		}
	}
}

func TestRelist_ReportsFailedDiscovery(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t)
	f.cluster.watchedKinds = []cats.Type{"Widget.down.example.com"} // A kind without discovery has no watch.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	got := map[string]reasoncode.Code{}
	for _, failure := range f.cluster.Relist(ctx, "") {
		got[failure.GetType()] = reasoncode.Code(failure.GetReasonCode())
	}
	want := map[string]reasoncode.Code{"": reasoncode.APIUnavailable,
		"Widget.down.example.com": reasoncode.APIUnavailable}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRelist_ReportsRejectedCredentials(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t, "default")
	f.runUntilLive()
	proxy.failPaths(http.StatusUnauthorized, "")
	failures := f.cluster.Relist(must.Context(t, time.Minute), "configMap")
	if len(failures) != 1 || failures[0].GetReasonCode() != string(reasoncode.ListFailed) {
		t.Errorf("got the failures %v", failures)
	}
}
