package multibridge

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// apiProxy sits between an agent and the API server. It counts requests that create a Service, and can delay the
// response to one of them.
type apiProxy struct {
	kubeconfig string
	proxy      *httpproxy.Proxy
	creates    atomic.Int32
	hold       atomic.Pointer[func()]
}

func newAPIProxy(t *testing.T) *apiProxy {
	p := &apiProxy{}
	p.proxy = httpproxy.Start(t, httpproxy.Hooks{Response: func(r *http.Response) {
		if r.Request.Method == http.MethodPost && strings.HasSuffix(r.Request.URL.Path, "/services") {
			p.creates.Add(1)
			if hold := p.hold.Swap(nil); hold != nil {
				(*hold)()
			}
		}
	}})
	p.kubeconfig = p.proxy.WriteKubeconfig(t)
	return p
}

func (p *apiProxy) configureAgent(config map[string]any) {
	account := config["kubernetes"].(map[string]any)["accounts"].([]any)[0].(map[string]any)
	account["kubeconfigFile"] = p.kubeconfig
}

// connect forwards requests to the API server of a kubeconfig, with its credentials.
func (p *apiProxy) connect(_ context.Context, kubeconfig string) error {
	return p.proxy.SetKubeconfig(kubeconfig)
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
