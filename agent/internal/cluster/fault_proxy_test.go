package cluster

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/fakekube"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// faultProxy is a reverse proxy to a real API server. It injects faults that the server cannot produce on demand, and
// forwards all other requests.
type faultProxy struct {
	proxy *httpproxy.Proxy
	// namespace, if set, limits cluster-wide ConfigMap requests to one test's resources.
	namespace string
	// openWatches counts the open ConfigMap watches.
	openWatches atomic.Int64
	// legacyDiscovery forces discovery per group version, as before Kubernetes 1.26. discoveryReads counts those
	// requests.
	legacyDiscovery atomic.Bool
	discoveryReads  atomic.Int64

	// pathHandler sees every request first, and reports whether it wrote a response.
	pathHandler atomic.Pointer[func(w http.ResponseWriter, path string) bool]
	// eventRewriter, if set, changes the events of ConfigMap watches.
	eventRewriter atomic.Pointer[func(event []byte) []byte]

	mu sync.Mutex
	// configMapHandler reports whether it wrote a response to a ConfigMap request. If it is nil, requests are
	// forwarded.
	configMapHandler func(w http.ResponseWriter, r *http.Request) bool
	// configMapQueries holds the queries of ConfigMap requests, in order.
	configMapQueries []url.Values
}

func startFaultProxy(t *testing.T, kubeconfig string) (*faultProxy, func(*config.Account, *api.Config)) {
	t.Helper()
	m := &faultProxy{}
	m.proxy = httpproxy.Start(t, httpproxy.Hooks{Request: m.serve, Response: m.rewriteResponse})
	must.NoError(t, m.proxy.SetKubeconfig(kubeconfig))
	return m, func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm"}
		for _, c := range k.Clusters {
			*c = api.Cluster{Server: m.proxy.URL}
		}
		for _, u := range k.AuthInfos {
			*u = api.AuthInfo{}
		}
	}
}

func (m *faultProxy) serve(w http.ResponseWriter, r *http.Request, next http.Handler) {
	if pathHandler := m.pathHandler.Load(); pathHandler != nil && (*pathHandler)(w, r.URL.Path) {
		return
	}
	m.mu.Lock()
	handler := m.configMapHandler
	isConfigMap := strings.HasSuffix(r.URL.Path, "/configmaps")
	if isConfigMap && isWatch(r.URL.Query()) {
		m.openWatches.Add(1)
		defer m.openWatches.Add(-1)
	}
	if isConfigMap {
		m.configMapQueries = append(m.configMapQueries, r.URL.Query())
	}
	m.mu.Unlock()
	if !isConfigMap || handler == nil || !handler(w, r) {
		m.rewrite(r)
		next.ServeHTTP(w, r)
	}
}

func (m *faultProxy) rewrite(r *http.Request) {
	if parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/"); m.legacyDiscovery.Load() &&
		(parts[0] == "api" && len(parts) < 3 || parts[0] == "apis" && len(parts) < 4) {
		r.Header.Set("Accept", "application/json")
		if len(parts) > 1 {
			m.discoveryReads.Add(1)
		}
	}
	if strings.HasSuffix(r.URL.Path, "/configmaps") {
		m.rewriteConfigMapQuery(r)
	}
}

// rewriteConfigMapQuery forces pagination, unless the list has the resources of other tests.
func (m *faultProxy) rewriteConfigMapQuery(r *http.Request) {
	q := r.URL.Query()
	if isClusterWide := !strings.Contains(r.URL.Path, "/namespaces/"); isClusterWide {
		if m.namespace == "" {
			return
		}
		q.Set("fieldSelector", "metadata.namespace="+m.namespace)
	}
	if q.Get("limit") == "500" {
		q.Set("limit", "2")
	}
	r.URL.RawQuery = q.Encode()
}

// rewriteWatchEvents passes each event of a ConfigMap watch through rewrite, which returns nil to drop the event.
func (m *faultProxy) rewriteWatchEvents(rewrite func(event []byte) []byte) {
	m.eventRewriter.Store(&rewrite)
}

func (m *faultProxy) rewriteResponse(response *http.Response) {
	rewrite := m.eventRewriter.Load()
	target := response.Request.URL
	isConfigMapWatch := strings.HasSuffix(target.Path, "/configmaps") && isWatch(target.Query())
	if rewrite == nil || !isConfigMapWatch {
		return
	}
	response.Body = &rewrittenWatch{Closer: response.Body, events: bufio.NewReader(response.Body), rewrite: *rewrite}
}

// rewrittenWatch is the body of a watch response whose events are rewritten.
type rewrittenWatch struct {
	io.Closer

	events  *bufio.Reader
	rewrite func(event []byte) []byte
	unread  bytes.Buffer
}

func (w *rewrittenWatch) Read(p []byte) (int, error) {
	for w.unread.Len() == 0 {
		event, err := w.events.ReadBytes('\n')
		if err != nil {
			return 0, err
		}
		w.unread.Write(w.rewrite(event))
	}
	return w.unread.Read(p)
}

// stubResponses responds to the first n matching ConfigMap requests, or to all of them if n is negative.
func (m *faultProxy) stubResponses(n int, matches func(url.Values) bool, respond func(url.Values) (status int,
	body string)) {
	var mu sync.Mutex
	m.mu.Lock()
	defer m.mu.Unlock()
	m.configMapHandler = func(w http.ResponseWriter, r *http.Request) bool {
		mu.Lock()
		matched := n != 0 && matches(r.URL.Query())
		if matched {
			n--
		}
		mu.Unlock()
		if !matched {
			return false
		}
		w.Header().Set("Content-Type", "application/json")
		status, body := respond(r.URL.Query())
		w.WriteHeader(status)
		_, _ = fmt.Fprint(w, body)
		return true
	}
}

// rejectPaths responds with status and body to requests whose path matches, and forwards the others.
func (m *faultProxy) rejectPaths(matches func(path string) bool, status int, body string) {
	pathHandler := func(w http.ResponseWriter, path string) bool {
		if !matches(path) {
			return false
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = fmt.Fprint(w, body)
		return true
	}
	m.pathHandler.Store(&pathHandler)
}

// closeConnections closes all client connections, which ends the watches.
func (m *faultProxy) closeConnections() { m.proxy.CloseConnections() }

// queries returns the recorded ConfigMap queries that match.
func (m *faultProxy) queries(matches func(url.Values) bool) (list []url.Values) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, q := range m.configMapQueries {
		if matches(q) {
			list = append(list, q)
		}
	}
	return list
}

func isWatch(q url.Values) bool        { return q.Get("watch") != "" }
func isContinuation(q url.Values) bool { return q.Get("continue") != "" }
func isFirstPage(q url.Values) bool    { return q.Get("limit") != "" && q.Get("continue") == "" }

func fixedResponse(status int, body string) func(url.Values) (int, string) {
	return func(url.Values) (int, string) { return status, body }
}

// startFakeKube starts a fake API server that has the ConfigMap default/c.
func startFakeKube(t *testing.T) (fake *fakekube.Cluster, kubeconfig string) {
	t.Helper()
	fake = fakekube.Start(t).Add("c")
	must.NoError(t, fake.Put("configmaps", "default", "c", []byte(`{"data":{}}`)))
	content, err := fake.Kubeconfig()
	must.NoError(t, err)
	kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, os.WriteFile(kubeconfig, content, 0o600))
	return fake, kubeconfig
}

// newProxiedFakeFixture returns a fixture that caches the ConfigMaps of a fake API server through a faultProxy. If
// namespaces are given, the account is limited to them.
func newProxiedFakeFixture(t *testing.T, namespaces ...string) (*fixture, *fakekube.Cluster, *faultProxy) {
	t.Helper()
	fake, kubeconfig := startFakeKube(t)
	proxy, useProxy := startFaultProxy(t, kubeconfig)
	f := newFixture(t, kubeconfig, func(a *config.Account, k *api.Config) {
		useProxy(a, k)
		a.Namespaces = namespaces
		a.OnlyNamespaced = len(namespaces) > 0
	})
	return f, fake, proxy
}

// failPaths responds with an API server's error to the requests whose path ends in one of suffixes.
func (m *faultProxy) failPaths(status int, suffixes ...string) {
	m.rejectPaths(func(path string) bool {
		return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(path, suffix) })
	}, status, failureStatus(status, "", "injected"))
}

func (f *fixture) runUntilLive() {
	f.t.Helper()
	f.run()
	f.eventually("ConfigMaps are live", func() bool { return f.sink.isLive("configMap") })
}
