package cloud

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/netproxy"
)

// LookupVariable returns the value of the first named environment variable that is set. The kubeconfig's variables, e,
// take precedence over the process environment.
func (c *Cloud) LookupVariable(e Environment, names ...string) string {
	return e.Lookup(c.getenv, names...)
}

// proxyVariables and caVariables name the environment variables that set the proxies and the trusted CAs for requests
// to a cloud provider. Go programs accept proxy variables in upper and lower case.
var (
	proxyVariables = []string{"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"}
	caVariables    = []string{"AWS_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "SSL_CERT_FILE"}
)

// transportOption returns a function that applies the proxies and CAs in e to a transport, or nil if e sets none.
func (c *Cloud) transportOption(e Environment) (func(*http.Transport), error) {
	proxied := slices.ContainsFunc(proxyVariables, func(name string) bool { _, set := e[name]; return set })
	if !proxied && !e.Has(caVariables...) {
		return nil, nil
	}
	var rootCAs *x509.CertPool
	if e.Has(caVariables...) {
		file := c.LookupVariable(e, caVariables...)
		content, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		rootCAs = x509.NewCertPool()
		if !rootCAs.AppendCertsFromPEM(content) {
			return nil, errors.New(file + " contains no certificate")
		}
	}
	proxies := netproxy.FromEnvironment(func(name string) string {
		return c.LookupVariable(e, strings.ToUpper(name), strings.ToLower(name))
	})
	return func(t *http.Transport) {
		if proxied {
			t.Proxy = proxies.ProxyURL
		}
		if rootCAs != nil {
			t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: rootCAs}
		}
	}, nil
}

// httpClientFor returns an HTTP client that uses the proxies and CAs in e. It returns the default client if e sets
// none.
func (c *Cloud) httpClientFor(e Environment) (*http.Client, error) {
	configureTransport, err := c.transportOption(e)
	if err != nil || configureTransport == nil {
		return c.defaultClient, err
	}
	transport := &http.Transport{DisableKeepAlives: true, ForceAttemptHTTP2: true, Proxy: http.ProxyFromEnvironment}
	configureTransport(transport)
	return &http.Client{Timeout: requestTimeout, Transport: transport, CheckRedirect: checkRedirect}, nil
}

// checkRedirect allows redirects only for GET requests, because other requests carry login credentials that are meant
// for one server. It never allows a redirect from HTTPS to HTTP.
func checkRedirect(next *http.Request, via []*http.Request) error {
	first := via[0]
	if first.Method != http.MethodGet || first.URL.Scheme == "https" && next.URL.Scheme != "https" ||
		len(via) >= 10 {
		return http.ErrUseLastResponse
	}
	return nil
}
