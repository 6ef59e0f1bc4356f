package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func failureStatus(code int, reason, message string) string {
	return fmt.Sprintf(`{"kind":"Status","apiVersion":"v1","status":"Failure","code":%d,"reason":%q,"message":%q}`,
		code, reason, message)
}

// awaitFailures waits until the reported list failures are exactly the given ones, each written as TYPE/NAMESPACE. It
// returns the cluster info that reports them.
func (f *fixture) awaitFailures(want ...string) (facts *linkv1.Facts) {
	f.t.Helper()
	f.eventually(fmt.Sprintf("the list failures are %q", want), func() bool {
		f.sink.withLock(func() { facts = f.sink.facts })
		var got []string
		for _, failure := range facts.GetListFailures() {
			got = append(got, failure.GetType()+"/"+failure.GetNamespace())
		}
		return facts != nil && slices.Equal(got, want)
	})
	return facts
}

// newTwoNamespaceFixture returns a fixture that caches the ConfigMaps and Services of two namespaces through a
// faultProxy. The namespace named first in the account has the ConfigMap "old".
func newTwoNamespaceFixture(t *testing.T) (f *fixture, proxy *faultProxy, first, second string) {
	t.Helper()
	proxy, useProxy := startFaultProxy(t, controlPlaneKubeconfig(t))
	f = newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		useProxy(a, k)
		a.Kinds, a.Namespaces, a.OnlyNamespaced = []string{"cm", "service"}, []string{"NAMESPACE", "NAMESPACE-b"}, true
	})
	other := &fixture{t: t, admin: f.admin, namespace: f.namespace + "-b"}
	f.createNamespace()
	other.createNamespace()
	f.create(f.namespace, configMap("old"))
	return f, proxy, f.namespace, other.namespace
}

func TestListFailure_ReportsCauseWithoutBlamingAPIServer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status      int
		body, cause string
	}{
		"ConversionWebhookFailed": {http.StatusInternalServerError, failureStatus(500, "",
			"conversion webhook for example.com/v1, Kind=X failed: connection refused"), "conversion webhook"},
		"APIUnavailable": {http.StatusServiceUnavailable, "service unavailable", "is unavailable"},
		"Timeout":        {http.StatusGatewayTimeout, "<html></html>", "timed out"},
		"Throttled": {http.StatusTooManyRequests, failureStatus(429, "TooManyRequests", "later"),
			"too many requests"},
		"ServerError": {http.StatusInternalServerError, failureStatus(500, "InternalError", "etcd is full"),
			"responds with an error"},
		"StorageNotReady": {http.StatusTooManyRequests,
			failureStatus(429, "TooManyRequests", "storage is (re)initializing"), "has not loaded"},
		"TooLarge": {http.StatusOK, `{"items":[` + strings.Repeat(`{"a":`, 20_000), "too large"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, proxy, _, _ := newTwoNamespaceFixture(t)
			f.cluster.timing.failureReportDelay = 0
			proxy.rejectPaths(func(path string) bool {
				return strings.HasSuffix(path, "/configmaps")
			}, c.status, c.body)
			f.run()
			facts := f.awaitFailures("configMap/")
			problem, reason := facts.GetProblem(), facts.GetListFailures()[0].GetReason()
			if !strings.HasPrefix(problem, "cannot cache configMap: ") || !strings.Contains(problem, c.cause) ||
				!strings.Contains(reason, c.cause) {
				t.Errorf("problem %q and reason %q, want the kind and the cause %q", problem, reason, c.cause)
			}
			if failure := facts.GetListFailures()[0]; facts.GetProblemCode() != "ListFailed" ||
				failure.GetReasonCode() != name || !failure.GetSummarized() ||
				!strings.HasSuffix(reason, "; "+failure.GetFix()) {
				t.Errorf("got the problem code %q and the failure %v", facts.GetProblemCode(), failure)
			}
			// Older bridges suggest checking the network if the problem has one of these words.
			if strings.Contains(problem, "refused") || strings.Contains(problem, "timeout") {
				t.Errorf("the problem %q looks like a network failure", problem)
			}
			f.eventually("the other kind is live", func() bool { return f.sink.isLive("service") })
			proxy.pathHandler.Store(nil)
			if problem := f.awaitFailures().GetProblem(); problem != "" {
				t.Errorf("problem %q after the recovery", problem)
			}
		})
	}
}

func TestListFailure_KeepsRowsAndUpdatesOtherNamespaces(t *testing.T) {
	t.Parallel()
	f, proxy, broken, working := newTwoNamespaceFixture(t)
	f.run()
	f.eventually("the kinds are live", func() bool { return f.sink.isLive("configMap", "service") })
	proxy.rejectPaths(func(path string) bool { return strings.HasSuffix(path, broken+"/configmaps") },
		http.StatusInternalServerError, failureStatus(500, "InternalError", "cannot decode an object"))
	f.cluster.stateForKind("configMap").progress.requestRelist()
	if problem := f.awaitFailures("configMap/" + broken).GetProblem(); !strings.Contains(problem, broken) {
		t.Errorf("the problem %q does not name the namespace", problem)
	}
	f.create(working, configMap("new"))
	f.eventually("the other namespace is watched", func() bool {
		return f.sink.object("configMap", working+"/new") != nil
	})
	if f.sink.object("configMap", broken+"/old") == nil || f.sink.isLive("configMap") ||
		f.cluster.stateForKind("configMap").snapshot().State != "waiting" {
		t.Error("the old resource must be kept, and its kind must not be live")
	}
	f.remove(broken, "ConfigMap", "old")
	proxy.pathHandler.Store(nil)
	f.eventually("the namespace catches up", func() bool {
		return f.sink.isLive("configMap") && f.sink.object("configMap", broken+"/old") == nil
	})
	f.awaitFailures()
}

func TestList_HangingNamespaceDelaysNoOther(t *testing.T) {
	t.Parallel()
	f, proxy, hanging, working := newTwoNamespaceFixture(t)
	f.cluster.timing.slowListDelay = 20 * time.Millisecond
	f.cluster.account.Kinds = nil
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm", "service", "pod", "job"}})
	hang := func(_ http.ResponseWriter, path string) bool {
		if strings.Contains(path, "/"+hanging+"/") {
			<-t.Context().Done()
		}
		return false
	}
	proxy.pathHandler.Store(&hang)
	f.run()
	f.create(working, configMap("new"))
	f.create(working, defaultKindManifests()["service"])
	f.create(working, defaultKindManifests()["job"])
	f.eventually("more kinds than there are list slots are updated", func() bool {
		return f.sink.object("configMap", working+"/new") != nil && f.sink.object("service", working+"/each") != nil &&
			f.sink.object("job", working+"/each") != nil
	})
}

func TestListFailure_OmittedKindDoesNotDegradeAccount(t *testing.T) {
	t.Parallel()
	f, proxy, _, _ := newTwoNamespaceFixture(t)
	f.cluster.timing.denialGracePeriod, f.cluster.timing.failureReportDelay = time.Hour, time.Hour
	proxy.rejectPaths(func(path string) bool { return strings.HasSuffix(path, "/services") }, http.StatusForbidden,
		failureStatus(403, "Forbidden", "services is forbidden"))
	f.run()
	facts := f.awaitFailures("service/")
	if facts.GetProblem() != "" || !strings.Contains(facts.GetListFailures()[0].GetReason(), "omitKinds") {
		t.Errorf("want a reason with the fix and no problem, got %v", facts)
	}
	f.eventually("nothing waits for the kind", func() bool { return f.dropReason("service") != "" })
}

func TestDenial_SkipsNamespaceAtStartupUntilOperationSucceeds(t *testing.T) {
	t.Parallel()
	f, proxy, deleted, _ := newTwoNamespaceFixture(t)
	// No timer fires during the test.
	timing := &f.cluster.timing
	timing.denialGracePeriod, timing.denialRetryInterval = time.Hour, time.Hour
	timing.retryDelay, timing.maxRetryDelay, timing.failureReportDelay = time.Hour, time.Hour, time.Hour
	proxy.rejectPaths(func(path string) bool { return strings.Contains(path, "/"+deleted+"/") }, http.StatusForbidden,
		failureStatus(403, "Forbidden", "no role"))
	f.run()
	f.eventually("the other namespace is live", func() bool { return f.sink.isLive("configMap", "service") })
	if problem := f.awaitFailures("/" + deleted).GetProblem(); !strings.Contains(problem, "namespace "+deleted) {
		t.Errorf("the problem %q does not name the namespace", problem)
	}

	proxy.pathHandler.Store(nil)
	lists := f.listCount()
	client, err := f.cluster.Client(t.Context()).UnstructuredClient(schema.GroupVersion{Version: "v1"})
	must.NoError(t, err)
	must.NoError(t, client.Post().Namespace(deleted).Resource("configmaps").Body([]byte(configMap("deployed"))).
		Do(t.Context()).Error())
	f.eventually("the operation's resource is cached", func() bool {
		return f.sink.object("configMap", deleted+"/deployed") != nil
	})
	if problem := f.awaitFailures().GetProblem(); problem != "" || f.listCount() != lists {
		t.Errorf("problem %q and %d relists of the other namespace, want none", problem, f.listCount()-lists)
	}
}

func TestDenial_KeepsRowsWhileEverythingIsForbiddenAtStartup(t *testing.T) {
	t.Parallel()
	f, proxy, _, _ := newTwoNamespaceFixture(t)
	f.cluster.timing.denialGracePeriod = time.Hour
	proxy.rejectPaths(func(path string) bool { return strings.Contains(path, "/namespaces/") }, http.StatusForbidden,
		failureStatus(403, "Forbidden", "the roles are not loaded yet"))
	f.run()
	f.awaitFailures("/")
	if f.dropReason("configMap") != "" || f.sink.isLive("configMap") {
		t.Error("the kind was dropped or synced, which deletes its rows")
	}
}

func TestListFailure_ReportsKindOfUnavailableAPIService(t *testing.T) {
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"Widget.down.example.com"}
	})
	f.create("", `{"apiVersion":"apiregistration.k8s.io/v1","kind":"APIService","metadata":{"name":"v1.down.example.com"},
"spec":{"group":"down.example.com","version":"v1","groupPriorityMinimum":100,"versionPriority":100,
"insecureSkipTLSVerify":true,"service":{"namespace":"default","name":"missing"}}}`)
	t.Cleanup(func() {
		_ = f.resourceClient("", "APIService").Delete(context.Background(), "v1.down.example.com",
			metav1.DeleteOptions{})
	})
	f.eventually("discovery fails for the group", func() bool {
		f.cluster.catalogCache.invalidate()
		catalog, err := f.cluster.catalogCache.get(t.Context())
		return err == nil && catalog.failedGroups["down.example.com"]
	})
	f.run()
	if problem := f.awaitFailures("Widget.down.example.com/").GetProblem(); !strings.Contains(problem, "is unavailable") {
		t.Errorf("the problem %q does not name the cause", problem)
	}
}

func TestListFailureSet_BoundsReportAndCoversOmittedEntries(t *testing.T) {
	set := listFailureSet{byWatch: map[*kindWatch]map[string]listFailure{}}
	for i := range maxListFailures + 1 {
		w := &kindWatch{kind: cats.Type(fmt.Sprint("kind", i)), namespaces: []string{""}}
		set.record(w, "", causeServerError, errors.New(strings.Repeat("x", 100_000)), 0)
	}
	failures, problem := set.report()
	if len(failures) != maxListFailures || failures[0].GetType() != "" ||
		len(failures[1].GetReason()) > 2*maxFailureDetailLength ||
		!strings.HasSuffix(problem.message, "; 98 more kinds or namespaces fail") {
		t.Errorf("got %d failures, starting with %.1000v, and the problem %q", len(failures), failures[:2], problem)
	}
}

func TestDenial_NamesNamespacesIfEverythingIsForbidden(t *testing.T) {
	t.Parallel()
	f, proxy, first, second := newTwoNamespaceFixture(t)
	f.run()
	f.eventually("the kinds are live", func() bool { return f.sink.isLive("configMap", "service") })
	proxy.rejectPaths(func(path string) bool { return strings.Contains(path, "/namespaces/") }, http.StatusForbidden,
		failureStatus(403, "Forbidden", "no role"))
	proxy.closeConnections()
	problem := f.awaitFailures("/").GetProblem()
	if !strings.HasPrefix(problem, "cannot cache namespaces "+first+", "+second+": ") ||
		!strings.Contains(problem, "RoleBinding may have been deleted") {
		t.Errorf("the problem %q does not name the namespaces and the likely cause", problem)
	}
}
