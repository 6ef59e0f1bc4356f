package operations

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// loggingNode is a node with a fake kubelet: kwok simulates its pods, and the test serves their logs.
const loggingNode = "logging"

// startServerPort starts a TLS test server and returns its port.
func startServerPort(t *testing.T, h http.HandlerFunc) int {
	return startServer(t, h).Listener.Addr().(*net.TCPAddr).Port
}

func startServer(t *testing.T, h http.HandlerFunc) *httptest.Server {
	s := httptest.NewTLSServer(h)
	t.Cleanup(s.Close)
	return s
}

// addLoggingNode creates loggingNode. The kubectl function must run as a cluster administrator.
func addLoggingNode(t *testing.T, kubectl func(stdin string, arguments ...string)) {
	t.Helper()
	kubectl(`{"apiVersion":"v1","kind":"Node","metadata":{"name":"`+loggingNode+`","labels":{"kubernetes.io/hostname":"`+loggingNode+`"},"annotations":{"kwok.x-k8s.io/node":"fake"}},
"spec":{"taints":[{"key":"logging","effect":"NoSchedule"}]}}`, "create", "-f", "-")
	// Wait for kwok's initial node status, which has no addresses and would overwrite an earlier patch.
	kubectl("", "wait", "--for=condition=Ready", "node/"+loggingNode, "--timeout=60s")
	kubectl("", "patch", "node", loggingNode, "--subresource=status", "--type=merge", "--patch",
		fmt.Sprintf(`{"status":{"addresses":[{"type":"InternalIP","address":"127.0.0.1"}],"daemonEndpoints":{"kubeletEndpoint":{"Port":%d}}}}`, startServerPort(t, handleContainerLogs)))
}

// longLogBytes exceeds the memory that the bridge and agent together may use for the log.
const longLogBytes = 100 << 20

// writeLongLog writes numbered lines of varying length.
func writeLongLog(w io.Writer) error {
	filler := strings.Repeat("0123456789abcdef", 64)
	for written, n := 0, 0; written < longLogBytes; n++ {
		line, err := fmt.Fprintf(w, "%d %s\n", n, filler[:n%len(filler)])
		if err != nil {
			return err
		}
		written += line
	}
	return nil
}

// handleContainerLogs serves a container's log. The container's name selects the content.
func handleContainerLogs(w http.ResponseWriter, request *http.Request) {
	segments := strings.Split(strings.Trim(request.URL.Path, "/"), "/")
	if len(segments) != 4 || segments[0] != "containerLogs" {
		http.NotFound(w, request)
		return
	}
	switch container := segments[3]; container {
	case "silent":
	case "long":
		_ = writeLongLog(w) // fails only if the reader has disconnected
	case "broken":
		http.Error(w, "the log cannot be read", http.StatusInternalServerError)
	case "waiting":
		http.Error(w, `container "waiting" in pod "`+segments[2]+`" is waiting to start: ContainerCreating`,
			http.StatusBadRequest)
	case "properties":
		// Clouddriver parses these lines as the results of a job.
		fmt.Fprint(w, "begin\nSPINNAKER_PROPERTY_COLOUR=red\nSPINNAKER_CONFIG_JSON={\"list\":[1,\"ü\"]}\nend\n")
	default:
		fmt.Fprintf(w, "%s begins\nünïcode \x1b[31mred\x1b[0m <no> & tab\tline end", container)
	}
}

// handleMetrics acts as a metrics server with a pod web-1 in every namespace.
func handleMetrics(w http.ResponseWriter, request *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	send := func(v any) { _ = json.NewEncoder(w).Encode(v) }
	segments := strings.Split(strings.TrimPrefix(strings.TrimPrefix(request.URL.Path, "/apis/metrics.k8s.io/v1beta1"),
		"/"), "/")
	usage := func(namespace string) map[string]any {
		return map[string]any{"kind": "PodMetrics", "apiVersion": "metrics.k8s.io/v1beta1",
			"metadata":  map[string]any{"name": "web-1", "namespace": namespace},
			"timestamp": "2026-01-02T03:04:05Z", "window": "10s", "containers": []any{
				map[string]any{"name": "main", "usage": map[string]any{"cpu": "12345678n", "memory": "300Mi"}},
				map[string]any{"name": "sidecar", "usage": map[string]any{"cpu": "1500m", "memory": "1Ki"}},
			}}
	}
	switch {
	case len(segments) == 1 && segments[0] == "":
		send(map[string]any{"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "metrics.k8s.io/v1beta1",
			"resources": []any{
				map[string]any{"name": "pods", "singularName": "", "namespaced": true, "kind": "PodMetrics",
					"verbs": []string{"get", "list"}},
			}})
	case len(segments) == 3:
		items := []any{usage(segments[1])}
		if request.URL.Query().Get("labelSelector") != "" || strings.HasSuffix(segments[1], "-absent") {
			items = []any{}
		}
		send(map[string]any{"kind": "PodMetricsList", "apiVersion": "metrics.k8s.io/v1beta1",
			"metadata": map[string]any{}, "items": items})
	case len(segments) == 4 && segments[3] == "web-1":
		send(usage(segments[1]))
	default:
		w.WriteHeader(http.StatusNotFound)
		name := segments[len(segments)-1]
		send(map[string]any{"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound",
			"code":    404,
			"message": fmt.Sprintf("podmetrics.metrics.k8s.io %q not found", name),
			"details": map[string]any{"group": "metrics.k8s.io", "kind": "podmetrics", "name": name}})
	}
}

// serveMetrics registers a fake metrics API with the API server, which connects to the ExternalName directly.
func serveMetrics(t *testing.T, kubectl func(stdin string, arguments ...string)) {
	t.Helper()
	kubectl(`{"apiVersion":"v1","kind":"Service","metadata":{"name":"metrics","namespace":"kube-system"},"spec":{"type":"ExternalName","externalName":"localhost"}}`, "create", "-f", "-")
	kubectl(fmt.Sprintf(`{"apiVersion":"apiregistration.k8s.io/v1","kind":"APIService","metadata":{"name":"v1beta1.metrics.k8s.io"},"spec":{"group":"metrics.k8s.io","version":"v1beta1",
"insecureSkipTLSVerify":true,"groupPriorityMinimum":100,"versionPriority":100,"service":{"namespace":"kube-system","name":"metrics","port":%d}}}`, startServerPort(t, handleMetrics)), "create", "-f", "-")
	kubectl("", "wait", "--for=condition=Available", "apiservice", "v1beta1.metrics.k8s.io")
}

// serveHangingWebhook registers an admission webhook that never responds, for ConfigMaps with the label hangs.
func serveHangingWebhook(t *testing.T, kubectl func(stdin string, arguments ...string)) {
	t.Helper()
	s := startServer(t, func(_ http.ResponseWriter, request *http.Request) {
		_, _ = io.Copy(io.Discard, request.Body) // The server detects a closed connection only after the body is read.
		<-request.Context().Done()
	})
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	kubectl(fmt.Sprintf(`{"apiVersion":"admissionregistration.k8s.io/v1","kind":"ValidatingWebhookConfiguration","metadata":{"name":"hangs.example.com"},"webhooks":[{"name":"hangs.example.com",
"admissionReviewVersions":["v1"],"sideEffects":"None","timeoutSeconds":1,"clientConfig":{"url":"%s/","caBundle":"%s"},"objectSelector":{"matchLabels":{"hangs":"yes"}},
"rules":[{"apiGroups":[""],"apiVersions":["v1"],"resources":["configmaps"],"operations":["CREATE"]}]}]}`, s.URL, base64.StdEncoding.EncodeToString(authority)), "create", "-f", "-")
}
