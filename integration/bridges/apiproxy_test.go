package bridges

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// apiProxy sits between an agent and the API server. It counts requests that create a Service, and can delay the
// response to one of them.
type apiProxy struct {
	kubeconfig string
	upstream   atomic.Pointer[httputil.ReverseProxy]
	creates    atomic.Int32
	hold       atomic.Pointer[func()]
}

func newAPIProxy(t *testing.T) *apiProxy {
	p := &apiProxy{kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if upstream := p.upstream.Load(); upstream != nil {
			upstream.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	must.NoError(t, os.WriteFile(p.kubeconfig, fmt.Appendf(nil, `apiVersion: v1
kind: Config
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
users: [{name: u, user: {token: unused}}]
clusters: [{name: c, cluster: {server: %q}}]
`, server.URL), 0o600))
	return p
}

func (p *apiProxy) configureAgent(config map[string]any) {
	account := config["kubernetes"].(map[string]any)["accounts"].([]any)[0].(map[string]any)
	account["kubeconfigFile"] = p.kubeconfig
}

// connect forwards requests to the API server of a kubeconfig, with its credentials.
func (p *apiProxy) connect(_ context.Context, kubeconfig string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return err
	}
	target, err := url.Parse(config.Host)
	if err != nil {
		return err
	}
	p.upstream.Store(&httputil.ReverseProxy{
		Transport:     transport,
		FlushInterval: -1,
		Rewrite:       func(r *httputil.ProxyRequest) { r.SetURL(target) },
		ModifyResponse: func(r *http.Response) error {
			if r.Request.Method == http.MethodPost && strings.HasSuffix(r.Request.URL.Path, "/services") {
				p.creates.Add(1)
				if hold := p.hold.Swap(nil); hold != nil {
					(*hold)()
				}
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	return nil
}

// holdNextCreate delays the next response until respond is called. applied receives a value when the API server has
// created the Service.
func (p *apiProxy) holdNextCreate(t *testing.T) (applied <-chan struct{}, respond func()) {
	arrived, released := make(chan struct{}, 1), make(chan struct{})
	hold := func() {
		arrived <- struct{}{}
		<-released
	}
	p.hold.Store(&hold)
	respond = sync.OnceFunc(func() { close(released) })
	t.Cleanup(respond)
	return arrived, respond
}
