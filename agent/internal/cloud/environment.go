package cloud

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"
	"os"
	"slices"

	"golang.org/x/net/http/httpproxy"
)

// Variable returns the first of the variables that has a value: the kubeconfig's, else the process's.
func (c *Cloud) Variable(e Environment, names ...string) string {
	return e.Variable(c.getenv, names...)
}

// The variables that say how to reach a provider. Go's programs know proxies in both spellings.
var (
	proxyVariables     = []string{"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"}
	authorityVariables = []string{"AWS_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "SSL_CERT_FILE"}
)

// way returns what the environment changes about connections: proxies and trusted authorities. Nil: nothing.
func (c *Cloud) way(e Environment) (func(*http.Transport), error) {
	proxied := slices.ContainsFunc(proxyVariables, func(name string) bool { _, set := e[name]; return set })
	if !proxied && !e.Has(authorityVariables...) {
		return nil, nil
	}
	var authorities *x509.CertPool
	if e.Has(authorityVariables...) {
		file := c.Variable(e, authorityVariables...)
		content, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		authorities = x509.NewCertPool()
		if !authorities.AppendCertsFromPEM(content) {
			return nil, errors.New(file + " contains no certificate")
		}
	}
	proxies := httpproxy.Config{
		HTTPProxy:  c.Variable(e, "HTTP_PROXY", "http_proxy"),
		HTTPSProxy: c.Variable(e, "HTTPS_PROXY", "https_proxy"),
		NoProxy:    c.Variable(e, "NO_PROXY", "no_proxy"),
	}
	choose := proxies.ProxyFunc()
	return func(t *http.Transport) {
		if proxied {
			t.Proxy = func(r *http.Request) (*url.URL, error) { return choose(r.URL) }
		}
		if authorities != nil {
			t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: authorities}
		}
	}, nil
}

// client returns the client for an environment.
func (c *Cloud) client(e Environment) (*http.Client, error) {
	change, err := c.way(e)
	if err != nil || change == nil {
		return c.http, err
	}
	transport := &http.Transport{DisableKeepAlives: true, ForceAttemptHTTP2: true, Proxy: http.ProxyFromEnvironment}
	change(transport)
	return &http.Client{Timeout: requestLimit, Transport: transport, CheckRedirect: careful}, nil
}

// careful follows redirects of what was only read, and none away from TLS: what is sent to log in is for one server.
func careful(next *http.Request, before []*http.Request) error {
	first := before[0]
	if first.Method != http.MethodGet || first.URL.Scheme == "https" && next.URL.Scheme != "https" ||
		len(before) >= 10 {
		return http.ErrUseLastResponse
	}
	return nil
}
