package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func (f *fixture) runWithAccessChecks() {
	f.cluster.timing.accessCheckInterval = 100 * time.Millisecond
	f.cluster.timing.accessRetryDelay = 20 * time.Millisecond
	f.run()
}

func (f *fixture) accessReport() (report *linkv1.AccessReport) {
	f.sink.withLock(func() { report = f.sink.facts.GetAccess() })
	return report
}

func (f *fixture) awaitAccess(permission string, want byte) {
	f.t.Helper()
	f.eventually(fmt.Sprintf("%s has the result %c", permission, want), func() bool {
		report := f.accessReport()
		letters := accessreport.ParseResults(report)[f.namespace]
		return letters != "" && letters[slices.Index(report.GetPermissions(), permission)] == want
	})
}

func TestAccessCheck_FollowsRoleBinding(t *testing.T) {
	t.Parallel()
	for user, namespaces := range map[string][]string{"listed": {"NAMESPACE"}, "unlisted": nil} {
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
				a.Kinds = []string{"deployment", "pod"}
				a.Namespaces = namespaces
				a.OnlyNamespaced = true
				impersonate(user)(a, k)
			})
			f.createNamespace()
			if namespaces == nil {
				f.create("", clusterRoleManifest(f.namespace, `"get","list","watch"`, "", `"namespaces"`))
				f.create("", bindingManifest("ClusterRoleBinding", f.namespace, user))
			}
			role := f.namespace + "-deployer"
			f.create("", clusterRoleManifest(role, `"*"`, "apps", `"deployments"`))
			f.create(f.namespace, bindingManifest("RoleBinding", role, user))
			f.runWithAccessChecks()
			f.awaitAccess("patch deployments.apps", accessreport.Allowed)
			f.awaitAccess("patch deployments.apps/scale", accessreport.Denied)
			f.awaitAccess("list pods", accessreport.Denied)

			f.remove(f.namespace, "RoleBinding", role)
			f.awaitAccess("patch deployments.apps", accessreport.Denied)
			f.create(f.namespace, bindingManifest("RoleBinding", role, user))
			f.awaitAccess("patch deployments.apps", accessreport.Allowed)
		})
	}
}

func TestAccessCheck_ReportsMissingAndTerminatingNamespace(t *testing.T) {
	t.Parallel()
	for _, otherCount := range []int{0, maxNamespaceGets} {
		f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
			a.Kinds = []string{"cm"}
			a.Namespaces = append(numberedNamespaces(otherCount), "NAMESPACE")
		})
		f.runWithAccessChecks()
		isMissing := func() bool { return slices.Contains(f.accessReport().GetMissingNamespaces(), f.namespace) }
		f.eventually("the namespace is missing", isMissing)

		f.create("", fmt.Sprintf(
			`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":%q,"finalizers":["example.com/keep"]}}`,
			f.namespace))
		f.eventually("the namespace exists", func() bool { return !isMissing() })
		f.remove("", "Namespace", f.namespace)
		f.eventually("the namespace is terminating", func() bool {
			return slices.Contains(f.accessReport().GetTerminatingNamespaces(), f.namespace)
		})
	}
}

func numberedNamespaces(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint("absent-", i))
	}
	return names
}

func TestAccessCheck_ReportsHangingAPIServerUntilItResponds(t *testing.T) {
	t.Parallel()
	proxy, useProxy := startFaultProxy(t, controlPlaneKubeconfig(t))
	f := newFixture(t, controlPlaneKubeconfig(t), useProxy)
	f.cluster.timing.accessRequestTimeout = time.Second
	f.runWithAccessChecks()
	hasResults := func() bool { return len(f.accessReport().GetScopes()) > 0 }
	f.eventually("the check succeeds", hasResults)

	hang, release := must.WithManualDeadline(t.Context())
	proxy.pathHandler.Store(new(func(http.ResponseWriter, string) bool {
		select {
		case <-hang.Done():
		case <-t.Context().Done():
		}
		return false
	}))
	f.eventually("the check fails", func() bool { return f.accessReport().GetFailureCode() == "Unreachable" })
	release()
	f.eventually("the check succeeds again", hasResults)
}

// newCheckerWithRules returns the checker of a cluster administrator with 200 namespaces. If rules returns a status,
// that status replaces the result of a rules review.
func newCheckerWithRules(t *testing.T, rules func() string) (checker *accessChecker, requests *atomic.Int64) {
	proxy, useProxy := startFaultProxy(t, controlPlaneKubeconfig(t))
	requests = &atomic.Int64{}
	proxy.pathHandler.Store(new(func(w http.ResponseWriter, path string) bool {
		requests.Add(1)
		if !strings.HasSuffix(path, "rulesreviews") {
			return false
		}
		status := rules()
		if status != "" {
			fmt.Fprintf(w, `{"status":%s}`, status)
		}
		return status != ""
	}))

	c := newFixture(t, controlPlaneKubeconfig(t), useProxy).cluster
	c.account.Namespaces = numberedNamespaces(200)
	c.limits.accessCheckLimiter.SetLimit(rate.Inf)
	c.limits.inventoryLimiter.SetLimit(rate.Inf)
	c.neededPermissions.Store(new(slices.Repeat([]permission{{verb: "list", resource: "pods"}}, 10)))
	client, err := c.newAccessClient(t.Context())
	must.NoError(t, err)
	return &accessChecker{cluster: c, client: client}, requests
}

func TestAccessCheck_BoundsRequestsFor200Namespaces(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		rules, results string
		requests       int64
	}{
		"cluster-wide role":    {"", "AAAAAAAAAA", 2},
		"no cluster-wide role": {`{}`, "DDDDDDDDDD", 202},
		"webhook authorizer":   {`{"incomplete":true}`, "AAAAAAAA--", 10},
	} {
		checker, requests := newCheckerWithRules(t, func() string { return test.rules })
		report, err := checker.check(t.Context())
		must.NoError(t, err)
		if got := report.GetScopes()[0].GetResults(); got != test.results || requests.Load() != test.requests {
			t.Errorf("%s: got %s with %d requests, want %+v", name, got, requests.Load(), test)
		}
	}
}

func TestAccessCheck_IgnoresBriefDenial(t *testing.T) {
	t.Parallel()
	var denials atomic.Int64
	checker, _ := newCheckerWithRules(t, func() string {
		if denials.Add(-1) >= 0 {
			return `{}`
		}
		return ""
	})
	_, err := checker.check(t.Context())
	must.NoError(t, err)

	denials.Store(201)
	report, err := checker.check(t.Context())
	must.NoError(t, err)
	if scopes := report.GetScopes(); len(scopes) != 1 || scopes[0].GetResults() != "AAAAAAAAAA" {
		t.Errorf("got %v, want no denial", scopes)
	}
}

// newFakeChecker returns the checker of an account on a fake API server, which offers no access reviews.
func newFakeChecker(t *testing.T, namespaces ...string) (*accessChecker, *faultProxy) {
	f, _, proxy := newProxiedFakeFixture(t, namespaces...)
	c := f.cluster
	c.limits.accessCheckLimiter.SetLimit(rate.Inf)
	c.neededPermissions.Store(&[]permission{{verb: "patch", resource: "pods"}})
	client, err := c.newAccessClient(t.Context())
	must.NoError(t, err)
	return &accessChecker{cluster: c, client: client}, proxy
}

func TestAccessCheck_ReportsNoResultThatItCouldNotRead(t *testing.T) {
	t.Parallel()
	checker, proxy := newFakeChecker(t, "default")
	want := &linkv1.AccessReport{Permissions: []string{"patch pods"}}
	for _, status := range []int{http.StatusForbidden, http.StatusNotFound} {
		proxy.rejectPaths(func(string) bool { return true }, status, "<html>gateway</html>")
		if report, err := checker.check(t.Context()); err != nil || !proto.Equal(report, want) {
			t.Errorf("status %d: got %v and %v, want no missing namespace and no denial", status, report, err)
		}
	}
}

func TestAccessCheck_PublishesOnlyLastingFailure(t *testing.T) {
	t.Parallel()
	checker, proxy := newFakeChecker(t, "default")
	checker.cluster.timing.accessFailureDelay = time.Hour
	for i, step := range []struct {
		status  int
		elapsed time.Duration
		want    reasoncode.Code
	}{
		{status: http.StatusInternalServerError},
		{status: http.StatusInternalServerError},
		{status: http.StatusUnauthorized, elapsed: time.Hour}, // The check of the credentials reports a 401.
		{status: http.StatusTooManyRequests},
		{status: http.StatusTooManyRequests, elapsed: time.Hour, want: reasoncode.Throttled},
		{status: http.StatusInternalServerError, want: reasoncode.Throttled},
	} {
		proxy.failPaths(step.status, "")
		checker.failingSince = checker.failingSince.Add(-step.elapsed)
		checker.checkAndPublish(t.Context())
		report := checker.cluster.infoCollector.snapshot().GetAccess()
		if report.GetFailureCode() != string(step.want) || report.GetPending() != (step.want == "") {
			t.Errorf("step %d: got %v", i, report)
		}
	}
	if len(checker.cluster.connection.transports.authCheckRequests) == 0 {
		t.Error("the 401 did not start a check of the credentials")
	}
}

func TestAccessCheck_ReportsLostBindingOnlyInExistingNamespace(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		// status is the response to a request for the namespace. want is empty if the check must fail.
		status int
		want   string
	}{
		"exists":      {http.StatusOK, "D"},
		"deleted":     {http.StatusNotFound, "-"},
		"forbidden":   {http.StatusForbidden, "D"},
		"unavailable": {http.StatusInternalServerError, ""},
	} {
		checker, proxy := newFakeChecker(t)
		proxy.pathHandler.Store(new(func(w http.ResponseWriter, path string) bool {
			w.Header().Set("Content-Type", "application/json")
			if !strings.HasSuffix(path, "/shop") || test.status == http.StatusOK {
				fmt.Fprint(w, `{}`)
				return true
			}
			w.WriteHeader(test.status)
			fmt.Fprint(w, failureStatus(test.status, "", name))
			return true
		}))
		if _, err := checker.check(t.Context()); !errors.Is(err, errNamespacesPending) {
			t.Fatalf("got %v before the namespaces were listed", err)
		}

		info := checker.cluster.infoCollector
		info.namespaces = []string{"shop"}
		clear(info.pendingFields)
		checker.reviewer.published = accessreport.Results{"shop": "A"}
		checker.reviewer.boundNamespaces = map[string]bool{"shop": true}
		report, err := checker.check(t.Context())
		if got := accessreport.ParseResults(report)["shop"]; got != test.want || (err != nil) != (test.want == "") {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, test.want)
		}
		proxy.failPaths(http.StatusInternalServerError, "rulesreviews")
		if _, err := checker.reviewer.reviewBindings(t.Context(), "shop", "D"); err == nil {
			t.Errorf("%s: the failure of a review was ignored", name)
		}
	}
}

func TestAccessCheck_SearchesNamespacesOnlyIfClusterWideWritesAreDenied(t *testing.T) {
	t.Parallel()
	f, _, _ := newFakeKubeFixture(t) // The namespaces are not listed yet, so a search fails.
	for _, test := range []struct {
		verb, clusterWide string
		wantErr           error
	}{
		{"patch", "D", errNamespacesPending},
		{"patch", "A", nil},
		{"list", "D", nil},
	} {
		reviewer := &accessReviewer{cluster: f.cluster, permissions: []permission{{verb: test.verb, resource: "pods"}}}
		if _, err := reviewer.reviewUnlisted(t.Context(), test.clusterWide, nil); !errors.Is(err, test.wantErr) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
