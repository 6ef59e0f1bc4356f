package execute

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

// bigLogBytes is the log size of the container "big".
const bigLogBytes = 100 << 20

// startTLSServer starts a TLS server and returns its port.
func startTLSServer(t *testing.T, h http.Handler) int {
	t.Helper()
	s := httptest.NewTLSServer(h)
	t.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

// addNode adds a Node with a fake kubelet and returns its name. A container's log depends only on the container's name.
func (env *testEnv) addNode() string {
	env.t.Helper()
	port := startTLSServer(env.t, http.HandlerFunc(fakeKubeletHandler))
	// Avoid the namespace's name, which is masked in the output.
	name := "kubelet-" + strings.TrimPrefix(env.agentNS, "agent-")
	env.mustKubectl("", `{"apiVersion":"v1","kind":"Node","metadata":{"name":"`+name+`"}}`, "create", "-f", "-")
	env.t.Cleanup(func() { env.kubectl("", "", "delete", "node", name) })
	env.mustKubectl("", "", "patch", "node", name, "--subresource=status", "--type=merge", "--patch",
		fmt.Sprintf(`{"status":{"addresses":[{"type":"InternalIP","address":"127.0.0.1"}],"daemonEndpoints":{"kubeletEndpoint":{"Port":%d}},"conditions":[{"type":"Ready","status":"True"}]}}`, port))
	return name
}

func (env *testEnv) mustKubectl(namespace, stdin string, arguments ...string) {
	env.t.Helper()
	if out := env.kubectl(namespace, stdin, arguments...); out.exitCode != 0 {
		env.t.Fatalf("%v: %s", arguments, out.stderr)
	}
}

func fakeKubeletHandler(w http.ResponseWriter, request *http.Request) {
	segments := strings.Split(strings.Trim(request.URL.Path, "/"), "/")
	if len(segments) != 4 || segments[0] != "containerLogs" {
		http.Error(w, "no such place: "+request.URL.Path, http.StatusNotFound)
		return
	}
	switch container := segments[3]; container {
	case "silent":
	case "broken":
		http.Error(w, "the log cannot be read", http.StatusInternalServerError)
	case "waiting":
		http.Error(w, `container "waiting" in pod "`+segments[2]+`" is waiting to start: ContainerCreating`,
			http.StatusBadRequest)
	case "big":
		line := []byte(strings.Repeat("x", 1023) + "\n")
		for range bigLogBytes / len(line) {
			if _, err := w.Write(line); err != nil {
				return
			}
		}
	case "endless":
		for request.Context().Err() == nil {
			if _, err := io.WriteString(w, "still here\n"); err != nil {
				return
			}
			w.(http.Flusher).Flush()
			time.Sleep(10 * time.Millisecond)
		}
	default:
		query := request.URL.Query()
		query.Del("sinceTime")
		fmt.Fprintf(w, "%s was asked for %q\nünïcode \x1b[31mred\x1b[0m\n<no> & line end", container,
			query.Encode())
	}
}

// installMetricsAPI registers a fake metrics server as an aggregated API.
func (env *testEnv) installMetricsAPI(namespaces ...string) {
	env.t.Helper()
	port := startTLSServer(env.t, fakeMetricsServer{namespaces})
	env.mustKubectl(env.kubectlNS, `{"apiVersion":"v1","kind":"Service","metadata":{"name":"metrics"},"spec":{"type":"ExternalName","externalName":"localhost"}}`, "create", "-f", "-")
	env.mustKubectl("", fmt.Sprintf(`{"apiVersion":"apiregistration.k8s.io/v1","kind":"APIService","metadata":{"name":"v1beta1.metrics.k8s.io"},"spec":{"group":"metrics.k8s.io","version":"v1beta1",
"insecureSkipTLSVerify":true,"groupPriorityMinimum":100,"versionPriority":100,"service":{"namespace":%q,"name":"metrics","port":%d}}}`, env.kubectlNS, port), "create", "-f", "-")
	env.t.Cleanup(func() { env.kubectl("", "", "delete", "apiservice", "v1beta1.metrics.k8s.io") })
	env.await("the metrics API", func(env *testEnv, _ string) bool {
		return env.kubectl("", "", "get", "--raw", "/apis/metrics.k8s.io/v1beta1").exitCode == 0
	})
}

// fakeMetricsServer serves metrics for the pods "web-1" and "web-2".
type fakeMetricsServer struct{ namespaces []string }

func (m fakeMetricsServer) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	send := func(v any) { _ = json.NewEncoder(w).Encode(v) }
	path := strings.TrimPrefix(request.URL.Path, "/apis/metrics.k8s.io/v1beta1")
	for _, ns := range m.namespaces {
		web2 := podMetrics(ns, "web-2", map[string][2]string{"c": {"12345678n", "300Mi"}})
		web1 := podMetrics(ns, "web-1", map[string][2]string{"sidecar": {"0", "1Ki"},
			"main-container": {"1500m", "2Gi"}})
		switch path {
		case "/namespaces/" + ns + "/pods":
			items := []any{web2, web1}
			if labels, _ := url.QueryUnescape(request.URL.Query().Get("labelSelector")); labels != "" {
				items = []any{}
			}
			send(map[string]any{"kind": "PodMetricsList", "apiVersion": "metrics.k8s.io/v1beta1",
				"metadata": map[string]any{}, "items": items})
			return
		case "/namespaces/" + ns + "/pods/web-1":
			send(web1)
			return
		}
	}
	if path == "" {
		send(map[string]any{"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "metrics.k8s.io/v1beta1",
			"resources": []any{
				map[string]any{"name": "pods", "singularName": "", "namespaced": true, "kind": "PodMetrics",
					"verbs": []string{"get", "list"}}}})
		return
	}
	w.WriteHeader(http.StatusNotFound)
	name := path[strings.LastIndex(path, "/")+1:]
	send(map[string]any{"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound", "code": 404,
		"message": fmt.Sprintf("podmetrics.metrics.k8s.io %q not found", name),
		"details": map[string]any{"group": "metrics.k8s.io", "kind": "podmetrics", "name": name}})
}

func podMetrics(namespace, name string, containers map[string][2]string) map[string]any {
	var all []any
	for c, used := range containers {
		all = append(all, map[string]any{"name": c, "usage": map[string]any{"cpu": used[0], "memory": used[1]}})
	}
	return map[string]any{"kind": "PodMetrics", "apiVersion": "metrics.k8s.io/v1beta1",
		"metadata":  map[string]any{"name": name, "namespace": namespace},
		"timestamp": "2026-01-02T03:04:05Z", "window": "10s", "containers": all}
}
