package netproxy

import (
	"context"
	"net"
	"net/http"
	"time"
)

// dialTimeout limits a direct connection attempt, as in http.DefaultTransport.
const dialTimeout = 30 * time.Second

// Transport returns a round tripper that sends requests through the environment's proxies. It takes ownership of base,
// and replaces its Proxy and DialContext.
//
// An http.Transport alone would verify an https proxy with the target's TLS settings, so a CA pin or a private CA for
// the target would reject the proxy.
func (e *Environment) Transport(base *http.Transport) http.RoundTripper {
	dial := (&net.Dialer{Timeout: dialTimeout}).DialContext
	base.Proxy = nil
	base.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		proxy, err := e.ForAddress(address)
		if err != nil {
			return nil, err
		}
		if proxy == nil {
			return dial(ctx, network, address)
		}
		if base.TLSClientConfig != nil {
			// As in kubectl, the target's CA file can hold the proxy's CA.
			proxy.ExtraCAs = base.TLSClientConfig.RootCAs
		}
		return proxy.Dial(ctx, address)
	}
	return &transport{environment: e, https: base, http: &http.Transport{Proxy: e.ProxyURL, DialContext: dial,
		DisableKeepAlives: base.DisableKeepAlives, IdleConnTimeout: base.IdleConnTimeout,
		TLSHandshakeTimeout: base.TLSHandshakeTimeout}}
}

// transport sends https requests through a tunnel. It sends http requests to the proxy without one, because most
// proxies allow tunnels only to TLS ports.
type transport struct {
	environment *Environment
	https, http *http.Transport
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Scheme != "http" {
		return t.https.RoundTrip(request)
	}
	response, err := t.http.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusProxyAuthRequired {
		return response, err
	}
	// The proxy URL is valid, because the request was sent.
	if proxy, _ := t.environment.ForURL(request.URL); proxy != nil {
		_ = response.Body.Close()
		return nil, proxy.explainResponse(response, request.URL.Host)
	}
	return response, nil
}
