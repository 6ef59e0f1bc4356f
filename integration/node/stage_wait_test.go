package node

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

func TestStageWait_RollsBackCrashAfterLastWave(t *testing.T) {
	// The proxy forwards Orca's requests to Clouddriver, but loses the responses to reads of manifests until isRepaired
	// is set. That keeps Orca's own wait running after a rollout has succeeded.
	var isRepaired atomic.Bool
	proxy := httpproxy.Start(t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if strings.HasPrefix(r.URL.Path, "/manifests/") && !isRepaired.Load() {
				defer w.WriteHeader(http.StatusServiceUnavailable)
				w = httptest.NewRecorder()
			}
			next.ServeHTTP(w, r)
		},
	})
	s := newSuite(t, testenv.Options{Cluster: testenv.NodeCluster, Orca: true,
		ConfigureBridge: func(config object) {
			config["accounts"] = object{"groups": []object{{"name": rollbackGroup, "accounts": []string{"*"},
				"autoRollback": true, "waves": []object{{"size": 1, "soak": "0s"}}}}}
		},
		ConfigureService: func(name string, orca object) {
			if name != "orca" {
				return
			}
			proxy.SetTargets(orca["clouddriver"].(object)["baseUrl"].(string))
			orca["clouddriver"] = object{"baseUrl": proxy.URL}
		}})
	s.awaitAccounts(t, rollbackGroup)
	c := s.newCase(t, workload{Name: "crash-45s", Run: "sleep 45; exit 1", Reason: "after the last wave"},
		s.env.Clusters)
	client, _ := c.clientFor(c.members[0].Namespace, c.resource)
	removed, existed := make(chan error, 1), false
	go func() {
		defer isRepaired.Store(true)
		removed <- poll(c.ctx, "the rollback to remove the Deployment", func() (bool, error) {
			_, err := client.Get(c.ctx, c.id, metav1.GetOptions{})
			existed = existed || err == nil
			return existed && apierrors.IsNotFound(err), err
		})
	}()
	// Orca's first response is for a Deployment that no longer exists. The stage must still fail with the reason.
	c.expectReason(c.deployWithOrca(rollbackGroup))
	must.NoError(t, <-removed)
}
