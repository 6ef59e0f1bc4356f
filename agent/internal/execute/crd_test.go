package execute

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A deployment applies a custom resource immediately after its CRD.
func TestApply_WaitsForCRD(t *testing.T) {
	env := newTestEnv(t)
	for i := range 5 {
		group := fmt.Sprintf("g%d.%s.example.com", i, env.agentNS)
		for _, manifest := range []string{
			`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"quicks.` + group + `"},"spec":{"group":"` + group + `","scope":"Namespaced",
 "names":{"kind":"Quick","plural":"quicks"},"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}}`,
			`{"apiVersion":"` + group + `/v1","kind":"Quick","metadata":{"name":"first"},"spec":{"a":1}}`,
		} {
			if got := env.run(apply(manifest).op(env.agentNS)); got.exitCode != 0 {
				t.Fatalf("%d: %s", i, got.stderr)
			}
		}
	}
}

// The API server accepts duplicate environment variable names only from client-side apply.
func TestApply_SucceedsWhenAdoptionFails(t *testing.T) {
	env := newTestEnv(t)
	const before = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","annotations":{"moniker.spinnaker.io/application":"web"}},"spec":{"selector":{"matchLabels":{"a":"b"}},"template":{"metadata":{"labels":{"a":"b"}},"spec":{"containers":[{"name":"c","image":"i:%s","env":[%s]}]}}}}`
	if got := env.run(apply(fmt.Sprintf(before, "1", `{"name":"A","value":"1"}`),
		"--server-side=true").op(env.agentNS)); got.exitCode != 0 {
		t.Fatal(got.stderr)
	}
	for _, image := range []string{"2", "3"} {
		if got := env.run(apply(fmt.Sprintf(before, image,
			`{"name":"A","value":"1"},{"name":"A","value":"2"}`)).op(env.agentNS)); got.exitCode != 0 {
			t.Errorf("image %s: %s", image, got.stderr)
		}
	}
	if got := env.run(get("deployment", "web").op(env.agentNS)); got.exitCode != 0 || !strings.Contains(got.stdout, "i:3") {
		t.Errorf("%+v", got)
	}
}

func TestWrite_WaitsUntilDiscoveryListsCRD(t *testing.T) {
	const discoveryDelay = time.Second
	crd := widgetDefinition{"Widget", "widgets", "Namespaced", []string{"v1", "v2"}, false, "toys"}.crd()
	crd = strings.Replace(crd, `"v2","served":true`, `"v2","served":false`, 1)

	for path, status := range map[string]int{
		"/apis/example.com/v1": http.StatusNotFound, "/apis": http.StatusNotModified,
	} {
		synctest.Test(t, func(t *testing.T) {
			var start time.Time
			env := newUnwatchedEnv(t, newInMemoryCluster(t), func(r *http.Request) *http.Response {
				if r.URL.Path != path || time.Since(start) >= discoveryDelay {
					return nil
				}
				return &http.Response{StatusCode: status, Body: http.NoBody, Request: r}
			})
			env.mustRun(list("cm", "", ""))

			steps := []step{create(crd, "")}
			if path != "/apis" { // Aggregated discovery is outdated only for a new kind.
				steps = append(steps, apply(crd), replace(crd))
			}
			for _, s := range steps {
				start = time.Now()
				env.mustRun(s)
				if waited := time.Since(start); waited < discoveryDelay || waited >= crdServedTimeout {
					t.Errorf("%s waited %s for %s, want %s", s.arguments[0], waited, path, discoveryDelay)
				}
			}
		})
	}
}
