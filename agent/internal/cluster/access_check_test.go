package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/accessreport"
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
