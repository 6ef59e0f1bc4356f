package cluster

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
)

func (f *fixture) runCheckRounds(count int) {
	for range count {
		for _, w := range f.cluster.watchChecker.activeWatches() {
			w.checkedAt = time.Time{}
		}
		f.cluster.runCheckRound(f.t.Context(), time.Hour)
	}
}

func TestWatchCheck_ReportsRepeatedFailures(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	f.run()
	f.waitForSync()
	failChecks := func() {
		m.stubResponses(-1, isFirstPage,
			fixedResponse(http.StatusInternalServerError, failureStatus(500, "InternalError", "etcd is full")))
	}
	for range 2 {
		m.stubResponses(0, isFirstPage, nil)
		f.runCheckRounds(1)
		failChecks()
		f.runCheckRounds(2)
		if problem := f.cluster.Status().Problem; problem != "" {
			t.Fatalf("a short outage is reported: %s", problem)
		}
	}
	f.runCheckRounds(1)
	status := f.cluster.Status()
	if len(status.ListFailures) != 1 || status.ListFailures[0].GetType() != "configMap" ||
		!strings.Contains(status.ListFailures[0].GetReason(), "etcd is full") ||
		!strings.Contains(status.Problem, "cannot be checked") {
		t.Fatalf("got the problem %q and the failures %v", status.Problem, status.ListFailures)
	}
	f.awaitFailures("configMap/")
	m.stubResponses(0, isFirstPage, nil)
	f.runCheckRounds(1)
	if problem := f.awaitFailures().GetProblem(); problem != "" || f.listCount() != 1 {
		t.Errorf("problem %q and %d lists after the recovery", problem, f.listCount())
	}
}

func TestWatchCheck_RelistsCustomKindThatRejectsChecks(t *testing.T) {
	t.Parallel()
	f, m := newCheckFixture(t)
	f.run()
	f.waitForSync()
	// The ConfigMaps stand in for a kind of an aggregated API that has no metadata-only lists.
	f.cluster.watchChecker.activeWatches()[0].kind = "Widget.example.com"
	m.stubResponses(3, isFirstPage, fixedResponse(http.StatusNotAcceptable, failureStatus(406, "NotAcceptable", "no")))
	f.runCheckRounds(3)
	if problem := f.cluster.Status().Problem; problem != "" {
		t.Errorf("got the problem %q", problem)
	}
	f.eventually("the kind is listed again", func() bool { return f.listCount() == 2 })
}

func TestWatchCheck_FindsNamespaceThatBecameForbidden(t *testing.T) {
	t.Parallel()
	f, proxy, working, denied := newTwoNamespaceFixture(t)
	f.create(denied, configMap("old"))
	f.run()
	f.eventually("the kinds are live", func() bool { return f.sink.isLive("configMap", "service") })
	// Open watches keep running, as they do after a RoleBinding is deleted.
	for _, namespace := range []string{working, denied} {
		proxy.rejectPaths(func(path string) bool { return strings.Contains(path, "/"+namespace+"/") },
			http.StatusForbidden, failureStatus(403, "Forbidden", "no role"))
		if problem, err := f.cluster.checkCredentials(t.Context()); problem.code != "" || err != nil {
			t.Fatalf("one forbidden namespace gives the problem %q and the error %v", problem, err)
		}
	}
	f.runCheckRounds(1)
	if problem := f.awaitFailures("/" + denied).GetProblem(); !strings.HasPrefix(problem, "cannot cache namespace") {
		t.Errorf("got the problem %q", problem)
	}
	f.eventually("only the forbidden namespace is removed", func() bool {
		return f.sink.isLive("configMap", "service") && f.sink.object("configMap", denied+"/old") == nil &&
			f.sink.object("configMap", working+"/old") != nil
	})
}

func TestWatchCheck_FindsDeletedRoleBinding(t *testing.T) {
	t.Parallel()
	const user = "two-bindings"
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		impersonate(user)(a, k)
		a.Kinds, a.Namespaces, a.OnlyNamespaced = []string{"cm"}, []string{"NAMESPACE", "NAMESPACE-b"}, true
	})
	f.cluster.timing.watchCheckInterval = 100 * time.Millisecond
	f.cluster.timing.watchCheckGracePeriod = time.Minute
	other := &fixture{t: t, admin: f.admin, namespace: f.namespace + "-b"}
	role := f.namespace + "-reader"
	f.create("", clusterRoleManifest(role, `"list","watch"`, "", `"configmaps"`))
	for _, n := range []*fixture{f, other} {
		n.createNamespace()
		f.create(n.namespace, bindingManifest("RoleBinding", role, user))
		f.awaitPermission(user, n.namespace)
	}
	f.run()
	f.eventually("the kind is live", func() bool { return f.sink.isLive("configMap") })
	f.remove(other.namespace, "RoleBinding", role)
	f.awaitFailures("/" + other.namespace)
	if strings.Contains(f.logs.String(), "rejected the account's credentials") {
		t.Error("the credentials were reported as rejected")
	}
}
