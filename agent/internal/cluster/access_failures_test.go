package cluster

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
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
