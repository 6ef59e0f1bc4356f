package cluster

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"golang.org/x/time/rate"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

// While etcd hangs, only the reads of namespaces fail. A failure must never look like a missing namespace or a denial.
func TestAccessCheck_FailsIfAnyRequestFails(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		namespaceCount int
		// failing is the last element of the paths for which the server returns an error.
		failing string
	}{
		{0, identityNamespace},
		{2, "absent-1"},
		{maxNamespaceGets + 1, "namespaces"},
		{0, "selfsubjectrulesreviews"},
		{1, "selfsubjectrulesreviews"},
		{1, "selfsubjectaccessreviews"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if path.Base(r.URL.Path) == c.failing {
				w.WriteHeader(http.StatusInternalServerError)
				return
			}
			_, _ = io.WriteString(w, `{"status":{"incomplete":true}}`)
		}))
		t.Cleanup(server.Close)
		cluster := newTestCluster(t, config.Account{Namespaces: numberedNamespaces(c.namespaceCount)},
			Options{Access: newAccess(server.URL, nil, "token")})
		cluster.limits.accessCheckLimiter.SetLimit(rate.Inf)
		cluster.neededPermissions.Store(&[]permission{{verb: "list", resource: "pods"}})
		client, err := cluster.newAccessClient(t.Context())
		must.NoError(t, err)

		checker := &accessChecker{cluster: cluster, client: client}
		if report, err := checker.check(t.Context()); !apierrors.IsInternalError(err) {
			t.Errorf("%+v: got %v and %v, want the server's error", c, report, err)
		}
	}
}

func TestPermission_IsNotGrantedByRuleForSomeNames(t *testing.T) {
	t.Parallel()
	all := []string{"*"}
	for name, want := range map[string]bool{"*": true, "web": false} {
		rule := authorizationv1.ResourceRule{Verbs: all, APIGroups: all, Resources: all, ResourceNames: []string{name}}
		if (permission{verb: "patch", resource: "pods"}).isGrantedBy(rule) != want {
			t.Errorf("resource name %q: got %t", name, !want)
		}
	}
}

func TestUpdateCredentials_DiscardsResultsOfPreviousCredentials(t *testing.T) {
	t.Parallel()
	server, ca := newTokenEchoServer(t, nil)
	c := newTestCluster(t, config.Account{}, Options{Access: newAccess(server.URL, ca, "previous")})
	previous := c.connection.transports.current.Load()
	must.NoError(t, c.UpdateCredentials(newAccess(server.URL, ca, "current")))
	if c.setCredentialsProblem(previous, accountProblem{}) {
		t.Error("a check of the previous credentials was recorded")
	}
	if c.recordIdentity(previous, "uid"); c.verified.Load() != nil {
		t.Error("the cluster of the previous credentials counts as verified")
	}
}

func TestUnwatchableReason_RejectsKindsThatAccountCannotCache(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, config.Account{KubeconfigFile: controlPlaneKubeconfig(t), OnlyNamespaced: true}, Options{})
	current, err := c.catalogCache.get(t.Context())
	must.NoError(t, err)
	for kind, isWatchable := range map[string]bool{"pod": true, "node": false, "binding": false} {
		mapping, err := c.catalogCache.resolve(t.Context(), kind, nil)
		must.NoError(t, err)
		if reason := (&watchManager{cluster: c}).unwatchableReason(current, mapping); (reason == "") != isWatchable {
			t.Errorf("%s: got %q", kind, reason)
		}
	}
}

func TestFetch_StopsAtErrorOfCaller(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, config.Account{KubeconfigFile: controlPlaneKubeconfig(t)}, Options{})
	for _, count := range []int{2, maxIndividualGets + 1} {
		var keys []cats.Key
		for _, name := range numberedNamespaces(count) {
			keys = append(keys, cats.Key{Type: "namespace", Name: name})
		}
		calls := 0
		err := c.Fetch(t.Context(), "namespace", keys, func(cats.Key, map[string]any, error) error {
			calls++
			return io.EOF
		})
		if !errors.Is(err, io.EOF) || calls != 1 {
			t.Errorf("%d keys: got %v after %d calls, want the error of the first call", count, err, calls)
		}
	}
}
