package netproxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	xproxy "golang.org/x/net/proxy"
)

const (
	// tunnelTimeout limits opening a tunnel. It is shorter than gRPC's connection timeout of 20 seconds, so that the
	// error for an unresponsive proxy names the proxy.
	tunnelTimeout = 15 * time.Second
	// maxResponseBytes limits the headers of the response to CONNECT.
	maxResponseBytes = 64 << 10
)

// Proxy is an outbound proxy.
type Proxy struct {
	// ExtraCAs are trusted for the certificate of an https proxy, in addition to the system's CAs. It may be nil.
	ExtraCAs *x509.CertPool

	url *url.URL
	// variable is the name of the environment variable that holds the URL.
	variable string
}

// String returns the proxy's URL without its credentials.
func (p *Proxy) String() string { return p.url.Scheme + "://" + p.url.Host }

func (p *Proxy) errorf(format string, args ...any) error {
	return &Error{fmt.Sprintf("the proxy %s (%s) ", p, p.variable) + fmt.Sprintf(format, args...)}
}

// Dial opens a tunnel to address (host:port). It returns an *Error, unless ctx is canceled.
func (p *Proxy) Dial(ctx context.Context, address string) (net.Conn, error) {
	timeoutCtx, cancel := context.WithTimeout(ctx, tunnelTimeout)
	defer cancel()
	var tunnel net.Conn
	conn, err := (&net.Dialer{}).DialContext(timeoutCtx, "tcp", p.url.Host)
	if err == nil {
		tunnel, err = p.openTunnel(timeoutCtx, conn, address)
	} else {
		err = p.errorf("is unreachable (%v); check its host and port, or add the host of %s to NO_PROXY to connect directly",
			err, address)
	}
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}
	return tunnel, err
}

// openTunnel runs the proxy's handshake on conn. It closes conn if the handshake fails.
func (p *Proxy) openTunnel(ctx context.Context, conn net.Conn, address string) (tunnel net.Conn, err error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	switch p.url.Scheme {
	case "http":
		tunnel, err = p.connect(conn, address)
	case "https":
		if tunnel, err = p.startTLS(conn); err == nil {
			tunnel, err = p.connect(tunnel, address)
		}
	default:
		tunnel, err = conn, p.connectSOCKS(conn, address)
	}
	if !stop() {
		return nil, p.errorf("did not open a tunnel to %s in time; check that the proxy can reach that address, "+
			"and that the URL has the right scheme (http://, https:// or socks5://)", address)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return tunnel, nil
}

// startTLS runs the TLS handshake with an https proxy.
func (p *Proxy) startTLS(conn net.Conn) (net.Conn, error) {
	var certificateErr error
	secure := tls.Client(conn, &tls.Config{MinVersion: tls.VersionTLS12, ServerName: p.url.Hostname(),
		// Replace the default verification, which accepts only one pool of CAs.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			certificateErr = p.verify(state.PeerCertificates)
			return certificateErr
		}})
	err := secure.Handshake()
	switch {
	case err == nil:
		return secure, nil
	case errors.As(certificateErr, &x509.UnknownAuthorityError{}), errors.As(certificateErr, &x509.SystemRootsError{}):
		return nil, p.errorf("has a certificate that is not trusted (%v); set SSL_CERT_FILE to a PEM file with the proxy's CA",
			err)
	case certificateErr != nil:
		return nil, p.errorf("has an invalid certificate (%v); use a host name that the certificate lists, or replace the certificate",
			err)
	}
	return nil, p.errorf("does not accept TLS (%v); most proxies need a URL that starts with http://, even in HTTPS_PROXY",
		err)
}

// verify verifies the certificate chain of an https proxy. crypto/tls guarantees that the chain is not empty.
func (p *Proxy) verify(chain []*x509.Certificate) error {
	options := x509.VerifyOptions{DNSName: p.url.Hostname(), Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(options)
	if err != nil && p.ExtraCAs != nil {
		options.Roots = p.ExtraCAs
		_, err = chain[0].Verify(options)
	}
	return err
}

// connect requests a tunnel with HTTP CONNECT.
func (p *Proxy) connect(conn net.Conn, address string) (net.Conn, error) {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address,
		Header: http.Header{"User-Agent": {"fairlead"}}}
	if user := p.url.User; user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization",
			"Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	reader := bufio.NewReader(io.LimitReader(conn, maxResponseBytes))
	var response *http.Response
	err := request.Write(conn)
	if err == nil {
		response, err = http.ReadResponse(reader, request) //nolint:bodyclose // The body is the tunnel.
	}
	if err != nil {
		// Omit the error, because it can quote the response.
		return nil, p.errorf("did not respond with HTTP; check the port, and start the URL with https:// if the " +
			"proxy requires TLS, or with socks5:// if it is a SOCKS proxy")
	}
	if response.StatusCode/100 != 2 {
		return nil, p.explainResponse(response, address)
	}
	// A server that sends first, as one without TLS does, can deliver data together with the proxy's response.
	return &prefixedConn{Conn: conn, reader: io.MultiReader(io.LimitReader(reader, int64(reader.Buffered())), conn)},
		nil
}

// explainResponse returns the error for a response with which the proxy rejected a request for address.
func (p *Proxy) explainResponse(response *http.Response, address string) error {
	status := strings.TrimSpace(fmt.Sprintf("HTTP %d %s", response.StatusCode, http.StatusText(response.StatusCode)))
	switch code := response.StatusCode; {
	case code == http.StatusProxyAuthRequired || code == http.StatusUnauthorized: // tinyproxy returns 401.
		methods := response.Header.Values("Proxy-Authenticate")
		isBasic := func(method string) bool { return strings.Contains(strings.ToLower(method), "basic") }
		if len(methods) > 0 && !slices.ContainsFunc(methods, isBasic) {
			return p.errorf("requires an unsupported authentication method, such as NTLM or Kerberos (%s); "+
				"ask its administrator to allow Basic authentication, or to exempt %s", status, address)
		}
		return p.authenticationError(status)
	case code == http.StatusForbidden:
		return p.errorf("denied the connection (%s); ask its administrator to allow CONNECT to %s. "+
			"Many proxies allow only port 443", status, address)
	case code >= http.StatusInternalServerError && code != http.StatusNotImplemented:
		return p.unreachableTargetError(address, status)
	case code == http.StatusBadRequest && p.url.Scheme == "http":
		return p.errorf("rejected the request (%s); start the URL with https:// if the proxy requires TLS, "+
			"and check that the server supports CONNECT", status)
	}
	return p.errorf("did not open a tunnel to %s (%s); check that the server is a forward proxy that supports CONNECT",
		address, status)
}

func (p *Proxy) authenticationError(detail string) error {
	if p.url.User == nil {
		return p.errorf("requires a user name and password (%s); set %s to %s://USER:PASSWORD@%s", detail, p.variable,
			p.url.Scheme, p.url.Host)
	}
	return p.errorf("rejected the user name and password (%s); correct them, and percent-encode special characters",
		detail)
}

func (p *Proxy) unreachableTargetError(address, detail string) error {
	return p.errorf("cannot reach %s (%s); check that the server is running and that the proxy can resolve and reach "+
		"it, or add its host to NO_PROXY to connect directly", address, detail)
}

// connectSOCKS requests a tunnel with SOCKS5.
func (p *Proxy) connectSOCKS(conn net.Conn, address string) error {
	var auth *xproxy.Auth
	if user := p.url.User; user != nil {
		auth = &xproxy.Auth{User: user.Username()}
		auth.Password, _ = user.Password()
	}
	dialer, err := xproxy.SOCKS5("tcp", p.url.Host, auth, openConn{conn})
	if err == nil {
		_, err = dialer.Dial("tcp", address)
	}
	if err == nil {
		return nil
	}
	if operation := (*net.OpError)(nil); errors.As(err, &operation) {
		err = operation.Err
	}
	// The SOCKS client has no error types. It reports a failure code from the proxy as "unknown error" and its name.
	switch reply, isReply := strings.CutPrefix(err.Error(), "unknown error "); {
	case strings.Contains(reply, "authentication") || strings.Contains(reply, "username/password"):
		return p.authenticationError(reply)
	case isReply && strings.Contains(reply, "not allowed"):
		return p.errorf("denied the connection (%s); ask its administrator to allow connections to %s", reply, address)
	case isReply:
		return p.unreachableTargetError(address, reply)
	}
	return p.errorf("did not respond with SOCKS5 (%v); check the port, and start the URL with http:// if it is an HTTP proxy",
		err)
}

// openConn is a dialer that returns an existing connection.
type openConn struct{ conn net.Conn }

func (o openConn) Dial(_, _ string) (net.Conn, error) { return o.conn, nil }

// prefixedConn is a connection whose first bytes have already been read into a buffer.
type prefixedConn struct {
	net.Conn

	reader io.Reader
}

func (c *prefixedConn) Read(b []byte) (int, error) { return c.reader.Read(b) }
