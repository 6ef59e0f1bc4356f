package execute

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// withRequestHook returns an environment whose requests pass through a proxy, which calls before and then forwards each
// request.
func (env *testEnv) withRequestHook(before func(*http.Request)) *testEnv {
	env.t.Helper()
	proxy := httpproxy.Start(env.t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			before(r)
			next.ServeHTTP(w, r)
		},
	})
	must.NoError(env.t, proxy.SetKubeconfig(env.kubeconfig))
	v := env.withKubeconfig("behind-a-proxy", func(c *api.Config) {
		*onlyCluster(c) = api.Cluster{Server: proxy.URL}
		*onlyUser(c) = api.AuthInfo{}
	})
	env.t.Cleanup(v.cluster.Close)
	return v
}

func TestWrite_RetriesAfterConcurrentChange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, before, method string
		change               step
	}{
		{"apply races with a create", "", http.MethodPost, apply(configMapWithKeys("", "a", "b"))},
		{"apply races with an update", configMapWithKeys("", "x"), http.MethodPatch, apply(configMapWithKeys("", "a", "b"))},
		{"replace races with an update", configMapWithKeys("", "x"), http.MethodPut, replace(configMapWithKeys("", "a", "b"))},
	} {
		t.Run(c.name, func(t *testing.T) {
			env := newTestEnv(t)
			if c.before != "" {
				env.mustKubectl(env.agentNS, c.before, "apply", "-f", "-")
			}
			var once sync.Once
			v := env.withRequestHook(func(r *http.Request) {
				if r.Method == c.method && strings.Contains(r.URL.Path, "/configmaps") {
					once.Do(func() {
						env.mustKubectl(env.agentNS, configMapWithKeys(extraLabels, "a"), "apply", "-f", "-")
					})
				}
			})
			if out := v.run(c.change.op(env.agentNS)); out.exitCode != 0 {
				t.Fatal(out.stderr)
			}
			const want = `{"a":"value of a","b":"value of b"}`
			if got := env.kubectl(env.agentNS, "", "get", "cm", "cm", "-o=jsonpath={.data}").stdout; got != want {
				t.Errorf("the object has %s", got)
			}
		})
	}
}

func TestApply_ConcurrentDeploysSucceed(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	const rounds, deploys = 10, 4
	for round := range rounds {
		manifest := strings.Replace(spinnakerConfigMap("a"), `"cm"`, fmt.Sprintf(`"cm-%d"`, round), 1)
		results := make([]commandResult, deploys)
		var wg sync.WaitGroup
		for i := range deploys {
			wg.Go(func() { results[i] = env.run(apply(manifest).op(env.agentNS)) })
		}
		wg.Wait()
		for _, s := range results {
			if s.exitCode != 0 {
				t.Errorf("round %d: %s", round, s.stderr)
			}
		}
	}
}
