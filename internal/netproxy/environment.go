// Package netproxy connects through the outbound proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY select. It reads these
// variables as kubectl does, and supports the same schemes: http, https, socks5 and socks5h.
//
// The package maintains these invariants:
//   - An invalid proxy URL is an error for each connection that the proxy would carry. The standard library would
//     silently connect without the proxy.
//   - No error contains the proxy's user name or password, or any text that the proxy sent.
//   - The proxy resolves the target's host name.
//   - The TLS settings of the target, such as a CA pin or a client certificate, do not apply to the proxy.
//
// gRPC's own proxy support is not used, because it ignores the proxy's scheme.
package netproxy

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpproxy"
)

// Error describes why a proxy cannot be used, and how to fix the problem.
type Error struct{ message string }

func (e *Error) Error() string { return e.message }

// Environment holds the proxy variables.
type Environment struct {
	http, https variable
	// match returns a non-nil URL for each target that is neither loopback nor listed in NO_PROXY.
	match func(target *url.URL) (*url.URL, error)
}

type variable struct{ name, value string }

// FromEnvironment reads the proxy variables with getenv. An uppercase variable takes precedence over a lowercase one.
func FromEnvironment(getenv func(string) string) *Environment {
	read := func(name string) variable {
		if getenv(name) == "" {
			name = strings.ToLower(name)
		}
		// A value from a Secret often ends in a newline.
		return variable{name, strings.TrimSpace(getenv(name))}
	}
	// Use httpproxy only to match NO_PROXY. It gets a placeholder, because it discards a URL that it cannot parse.
	const placeholder = "http://proxy.invalid"
	matcher := httpproxy.Config{HTTPProxy: placeholder, HTTPSProxy: placeholder, NoProxy: read("NO_PROXY").value}
	return &Environment{http: read("HTTP_PROXY"), https: read("HTTPS_PROXY"), match: matcher.ProxyFunc()}
}

// ForURL returns the proxy for an http or https URL, or nil if the connection is direct.
func (e *Environment) ForURL(target *url.URL) (*Proxy, error) {
	v := e.https
	if target.Scheme == "http" {
		v = e.http
	}
	if v.value == "" {
		return nil, nil
	}
	if matched, err := e.match(target); matched == nil {
		return nil, err
	}
	if !strings.Contains(v.value, "://") {
		v.value = "http://" + v.value
	}
	address, err := parseURL(v.value, "http", "https", "socks5", "socks5h")
	if err != nil {
		return nil, &Error{fmt.Sprintf("%s: %v", v.name, err)}
	}
	return &Proxy{url: address, variable: v.name}, nil
}

// ForAddress returns the proxy for a gRPC or TLS connection to address (host:port), or nil if the connection is direct.
func (e *Environment) ForAddress(address string) (*Proxy, error) {
	return e.ForURL(&url.URL{Scheme: "https", Host: address})
}

// ProxyURL is like http.ProxyFromEnvironment, but fails if the proxy URL is invalid.
func (e *Environment) ProxyURL(request *http.Request) (*url.URL, error) {
	proxy, err := e.ForURL(request.URL)
	if proxy == nil {
		return nil, err
	}
	if proxy.url.Scheme == "socks5h" {
		proxy.url.Scheme = "socks5" // Go treats both alike, but client-go's port forwarding knows only this name.
	}
	return proxy.url, nil
}

// ValidateKubeconfigURL validates the proxy-url of a kubeconfig. Call it before client-go reads the value, because
// client-go's error quotes the password.
func ValidateKubeconfigURL(value string) error {
	if value == "" {
		return nil
	}
	if _, err := parseURL(value, "http", "https", "socks5"); err != nil {
		return fmt.Errorf("proxy-url: %w", err)
	}
	return nil
}

// parseURL parses a proxy URL and adds the default port. Its errors quote no part of the value, because any part of an
// invalid URL can belong to the password.
func parseURL(value string, schemes ...string) (*url.URL, error) {
	address, err := url.Parse(value)
	// An unescaped /, ? or # in a password ends the host early, so the @ appears in a later part of the URL.
	if err != nil || strings.Contains(address.Path+address.RawQuery+address.Fragment, "@") {
		return nil, errors.New("invalid proxy URL; use the form http://USER:PASSWORD@HOST:PORT, and percent-encode " +
			"special characters in the user name and password, such as %2F for / and %25 for %")
	}
	if !slices.Contains(schemes, address.Scheme) {
		return nil, fmt.Errorf("invalid proxy URL: unsupported scheme; start the URL with one of %s://",
			strings.Join(schemes, "://, "))
	}
	port := cmp.Or(address.Port(), map[string]string{"http": "80", "https": "443"}[address.Scheme], "1080")
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || address.Hostname() == "" {
		return nil, errors.New("invalid proxy URL: it needs a host, and a port from 1 to 65535; use the form http://HOST:PORT")
	}
	return &url.URL{Scheme: address.Scheme, User: address.User, Host: net.JoinHostPort(address.Hostname(), port)}, nil
}
