package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/agent/internal/config"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// meddler stands between a cluster and its API server and answers some requests itself: with faults that a real API
// server does not give when a test wants them. Everything else is the real one's.
type faultProxy struct {
	url    string
	server *httptest.Server
	// watches of config maps that are open.
	openWatches atomic.Int64
	// old: discovery is that of servers before 1.26, one group and version after the other; reads counts those.
	legacyDiscovery atomic.Bool
	discoveryReads  atomic.Int64

	// gate is asked first, whatever is requested, and tells whether it has answered.
	pathHandler atomic.Pointer[func(w http.ResponseWriter, path string) bool]

	mu sync.Mutex
	// answer tells whether it has answered; nil: the API server does.
	configMapHandler func(w http.ResponseWriter, r *http.Request) bool
	// asked are the queries of config maps, in order.
	configMapQueries []url.Values
}

func startFaultProxy(t *testing.T, kubeconfig string) (*faultProxy, func(*config.Account, *api.Config)) {
	t.Helper()
	c, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	transport, err := rest.TransportFor(c)
	if err != nil {
		t.Fatal(err)
	}
	target, err := url.Parse(c.Host)
	if err != nil {
		t.Fatal(err)
	}
	m := &faultProxy{}
	forward := &httputil.ReverseProxy{Transport: transport, FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		if parts := strings.Split(strings.Trim(r.In.URL.Path, "/"), "/"); m.legacyDiscovery.Load() &&
			(parts[0] == "api" && len(parts) < 3 || parts[0] == "apis" && len(parts) < 4) {
			r.Out.Header.Set("Accept", "application/json")
			if len(parts) > 1 {
				m.discoveryReads.Add(1)
			}
		}
		// Every listing has pages.
		if q := r.Out.URL.Query(); q.Get("limit") == "500" {
			q.Set("limit", "2")
			r.Out.URL.RawQuery = q.Encode()
		}
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
			forward.ServeHTTP(w, r)
		}
	}))
	m.url, m.server = server.URL, server
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return m, func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm"}
		for _, c := range k.Clusters {
			*c = api.Cluster{Server: m.url}
		}
		for _, u := range k.AuthInfos {
			*u = api.AuthInfo{}
		}
	}
}

// instead answers the first n requests that fit; n < 0: all.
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

// refuse answers requests whose path fits, all others go on.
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

// cut ends every connection, and with them the watches.
func (m *faultProxy) closeConnections() { m.server.CloseClientConnections() }

// queries are those that were asked and fit.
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
