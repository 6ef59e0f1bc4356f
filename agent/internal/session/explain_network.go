package session

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/internal/truncate"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
)

// This file explains the failures that a proxy, load balancer or firewall causes. docs/reference/problems.md
// quotes the messages. gRPC reduces every transport error to text, so most functions here match the messages of
// grpc-go.

const (
	noHTTP2Reason = "the server does not support HTTP/2, which gRPC requires; enable HTTP/2 (ALPN h2) on the load " +
		"balancer or use TCP passthrough, and check that clouddriver.grpc has the port for agents"
	// noResponseAdvice applies if a connection is open, but the bridge's first message does not arrive.
	noResponseAdvice = "if the bridge is healthy, a proxy or load balancer buffers the stream; " +
		"configure it for gRPC streaming without request or response buffering, or use TCP passthrough"
	// silenceAdvice applies if an established session receives no heartbeats.
	silenceAdvice = "if the bridge is healthy, a firewall, proxy or load balancer dropped the connection; " +
		"its idle timeout must be longer than the bridge's agents.heartbeat"
	// maxIssuerRunes limits the name of a certificate's issuer, which an unverified server chooses.
	maxIssuerRunes = 200
)

func containsAny(text string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// httpStatus returns the code and the text of the HTTP status if st stands for a response that is not gRPC, and
// otherwise 0. Such a response comes from a proxy, because a bridge always responds with a gRPC status.
func httpStatus(st *status.Status) (code int, text string) {
	text, found := strings.CutPrefix(st.Message(), "unexpected HTTP status code received from server: ")
	if !found {
		return 0, ""
	}
	text, _, _ = strings.Cut(text, ";")
	number, _, _ := strings.Cut(text, " ")
	code, _ = strconv.Atoi(number) // gRPC has formatted the number.
	return code, text
}

// explainHTTPStatus explains a response from a proxy in front of the bridge.
func explainHTTPStatus(code int, text string) string {
	returned := "a proxy between the agent and the bridge returned HTTP " + text
	switch {
	case code == http.StatusRequestEntityTooLarge:
		// nginx counts a whole stream as one request body, and limits it to client_max_body_size (1m by default; see
		// ngx_http_core_module).
		return "a proxy between the agent and the bridge limits the request size (HTTP " + text +
			"); allow request bodies of any size on the route for agents (in nginx, client_max_body_size 0)"
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		return returned + "; check that the proxy allows this agent's IP address, and accepts the token from " +
			"clouddriver.auth.token or tokenCommand"
	case code/100 == 3:
		return returned + ", but agents cannot follow a redirect; exempt the route for agents from login pages and " +
			"redirects, or set clouddriver.grpc to the final address"
	case code == http.StatusBadGateway || code == http.StatusServiceUnavailable || code == http.StatusGatewayTimeout:
		return returned + "; check that a bridge is ready. If one is, the proxy cannot reach a bridge: it must " +
			"forward gRPC to the port for agents, with TLS unless agents.plaintext is set"
	}
	return returned + " instead of gRPC; " + routeAdvice()
}

func routeAdvice() string {
	return "check the host in clouddriver.grpc, and route /" + agentv1.AgentService_ServiceDesc.ServiceName +
		"/ to the bridges as gRPC"
}

// explainNetworkError explains a failure to reach a bridge. It returns "" if st is a different error.
func explainNetworkError(st *status.Status) string {
	message := st.Message()
	if _, quoted, found := strings.Cut(message, "connection error: desc = "); found {
		if description, err := strconv.Unquote(quoted); err == nil {
			return explainConnectionError(description)
		}
	}
	switch code := st.Code(); {
	case code == codes.DeadlineExceeded && strings.Contains(message, "waiting for connections"):
		return "the connection to the bridge timed out; " + reachabilityAdvice
	case code == codes.DeadlineExceeded && message == context.DeadlineExceeded.Error():
		return "the bridge did not respond in time; " + noResponseAdvice
	case code == codes.Unimplemented && (message == "" || strings.HasPrefix(message, "unknown service")):
		// Envoy responds to a gRPC request without a route with this code and no message.
		return "the server is not a bridge, or has no route to one; " + routeAdvice()
	case code == codes.Unavailable && containsAny(message, "no healthy upstream", "upstream connect error"):
		return "a proxy between the agent and the bridge cannot reach a bridge (" + message + "); check that a " +
			"bridge is ready, and that the proxy forwards gRPC to the port for agents"
	case code == codes.Unavailable && strings.HasPrefix(message, "write tcp "):
		return explainEarlyClose(message) // gRPC reports a failure to send its first frames without a prefix.
	}
	return ""
}

const reachabilityAdvice = "check clouddriver.grpc (the Helm value bridge.address), the load balancer and " +
	"firewalls, and set HTTPS_PROXY if this network requires a proxy"

// explainConnectionError explains the description of a gRPC connection error.
func explainConnectionError(description string) string {
	description = strings.TrimPrefix(description, "transport: ")
	if reason, found := strings.CutPrefix(description, "authentication handshake failed: "); found {
		return reason // explainHandshakeError has written the reason.
	}
	for _, prefix := range []string{"Error while dialing: ", "error while dialing: "} {
		switch reason, found := strings.CutPrefix(description, prefix); {
		case found && strings.HasPrefix(reason, "dial "):
			return "cannot connect to the bridge (" + reason + "); " + reachabilityAdvice
		case found:
			return reason // netproxy has written the reason.
		}
	}
	switch {
	case containsAny(description, "frame too large", "not a settings frame"):
		return noHTTP2Reason
	case isClosedByPeer(description):
		return explainEarlyClose(description)
	}
	return description
}

func isClosedByPeer(message string) bool {
	return containsAny(message, "EOF", "connection reset", "broken pipe")
}

// explainEarlyClose explains a connection that the server closed without a response. The causes look the same to the
// agent, so the message lists them.
func explainEarlyClose(detail string) string {
	return "the server closed the connection without a response (" + detail + "); check that the load balancer has a " +
		"ready bridge, that the PROXY protocol is off on its listener and toward the bridges, and that the agent and " +
		"the server both use TLS"
}

// explainHandshakeError adds the likely cause and the fix to the error of a TLS handshake.
func explainHandshakeError(err error) error {
	switch message := err.Error(); {
	case errors.As(err, new(*certificateError)):
		return err
	case containsAny(message, "no application protocol", "missing selected ALPN"):
		return errors.New(noHTTP2Reason)
	case errors.As(err, &tls.RecordHeaderError{}):
		return errors.New("the server does not accept TLS; check the port in clouddriver.grpc, and enable TLS or TCP " +
			"passthrough on the load balancer. A bridge with agents.plaintext needs a proxy that terminates TLS")
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("the TLS handshake timed out; check that the load balancer has a ready bridge, that the " +
			"PROXY protocol is off on its listener, and that no firewall drops the traffic")
	case isClosedByPeer(message):
		return errors.New(explainEarlyClose(message))
	}
	return fmt.Errorf("the TLS handshake failed: %w", err)
}

// certificateError is the reason why the agent rejected a server's certificate.
type certificateError struct{ error }

func (e *certificateError) Unwrap() error { return e.error }

// explainCertificateError adds the issuer to err if leaf comes from an untrusted CA. The issuer's name usually
// identifies a proxy that inspects TLS.
func explainCertificateError(err error, leaf *x509.Certificate) error {
	var alternative string
	switch {
	case errors.Is(err, ErrPinMismatch):
		alternative = "set clouddriver.tls.proxied and agents.proxied"
	case errors.As(err, &x509.UnknownAuthorityError{}):
		alternative = "add its CA to clouddriver.tls.cacertFile"
	default:
		return &certificateError{err}
	}
	return &certificateError{fmt.Errorf("%w. The certificate was issued by %q; if that is a proxy that inspects or "+
		"terminates TLS, exempt the bridge's address, or %s", err, truncate.Text(leaf.Issuer.String(), maxIssuerRunes),
		alternative)}
}

// explainInterruption explains why the named stream of an established session ended without a status from the bridge.
// age is how long the stream was open, and idle is how long it had carried no data in at least one direction. It
// returns
// "" if err has a different cause.
func explainInterruption(err error, stream string, age, idle time.Duration) string {
	st := status.Convert(err)
	message := st.Message()
	age, idle = age.Round(time.Second), idle.Round(time.Second)
	switch code, text := httpStatus(st); {
	case code == http.StatusRequestTimeout || code == http.StatusGatewayTimeout:
		message = "HTTP " + text
	case code != 0:
		return ""
	case strings.HasPrefix(message, "error reading from server"), strings.HasPrefix(message,
		"closing transport due to"):
		return fmt.Sprintf("the connection to the bridge was lost after %s (%s); if the bridge did not restart and this "+
			"repeats, raise the idle timeout and the maximum connection age of the proxy or load balancer", age, message)
	case strings.HasPrefix(message, "stream terminated by RST_STREAM"),
		message == "server closed the stream without sending trailers":
	case message == "stream timeout", message == "upstream request timeout",
		message == "downstream duration timeout": // Envoy sends these messages.
	default:
		return ""
	}
	return fmt.Sprintf("the %s stream was cut after %s, idle for %s (%s); if the bridge did not restart, raise the "+
		"stream idle timeout and the maximum stream duration of the proxy or load balancer to one hour "+
		"(in nginx, grpc_read_timeout and client_body_timeout)", stream, age, idle, message)
}
