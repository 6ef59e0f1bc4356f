package session

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"runtime"
	"slices"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// TransportCredentials returns the gRPC transport credentials for the agent server. If config is nil, they do not use
// TLS. The credentials track unauthenticated connections. They also log failed handshakes, so that the bridge log shows
// why an agent cannot connect.
func (s *Service) TransportCredentials(config *tls.Config) credentials.TransportCredentials {
	if config == nil {
		return trackingCredentials{TransportCredentials: insecure.NewCredentials(), service: s}
	}
	return trackingCredentials{TransportCredentials: credentials.NewTLS(config), service: s,
		handshakeSlots: make(chan struct{}, runtime.GOMAXPROCS(0))}
}

// WrapListener wraps l so that connections count as unauthenticated as soon as they are accepted, even if they send
// nothing.
func (s *Service) WrapListener(l net.Listener) net.Listener {
	return trackingListener{l, &s.unauthenticatedConns}
}

type trackingCredentials struct {
	credentials.TransportCredentials

	service *Service
	// handshakeSlots limits the handshakes that compute at the same time. It is nil without TLS.
	handshakeSlots chan struct{}
}

// ServerHandshake implements credentials.TransportCredentials.
func (t trackingCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	tracked, isTracked := raw.(*trackedConn)
	if !isTracked {
		tracked = t.service.unauthenticatedConns.track(raw)
	}
	conn, info, err := t.handshake(tracked)
	if reason := explainHandshakeError(err); reason != nil {
		t.service.recordRejection(rejectedHandshake, raw.RemoteAddr().String(), reason)
	}
	if err != nil {
		_ = tracked.Close()
	}
	return conn, info, err
}

func (t trackingCredentials) handshake(tracked *trackedConn) (net.Conn, credentials.AuthInfo, error) {
	if t.handshakeSlots == nil {
		return t.TransportCredentials.ServerHandshake(tracked)
	}
	records := &recordConn{Conn: tracked, handshakeSlots: t.handshakeSlots, closed: tracked.untracked}
	defer records.releaseSlot()
	conn, info, err := t.TransportCredentials.ServerHandshake(records)
	if tlsInfo, ok := info.(credentials.TLSInfo); ok {
		info = newClientChain(tlsInfo)
	}
	return conn, info, err
}

// clientChain replaces credentials.TLSInfo. It holds the client's certificates unparsed, which saves about 5 kB for as
// long as the connection lasts.
type clientChain struct {
	credentials.CommonAuthInfo

	certificates [][]byte
}

func newClientChain(info credentials.TLSInfo) clientChain {
	chain := clientChain{CommonAuthInfo: info.CommonAuthInfo}
	for _, certificate := range info.State.PeerCertificates {
		chain.certificates = append(chain.certificates, certificate.Raw)
	}
	// The TLS connection shares this slice, and a server does not use it after the handshake.
	clear(info.State.PeerCertificates)
	return chain
}

// AuthType implements credentials.AuthInfo.
func (clientChain) AuthType() string { return "tls" }

// clientCertificates returns the certificates that the client presented in the TLS handshake.
func clientCertificates(info credentials.AuthInfo) ([]*x509.Certificate, error) {
	switch info := info.(type) {
	case clientChain:
		return x509.ParseCertificates(slices.Concat(info.certificates...))
	case credentials.TLSInfo:
		return info.State.PeerCertificates, nil
	}
	return nil, nil
}

// Clone implements credentials.TransportCredentials.
func (t trackingCredentials) Clone() credentials.TransportCredentials {
	t.TransportCredentials = t.TransportCredentials.Clone()
	return t
}

// explainHandshakeError returns an actionable error for a failed TLS handshake. It returns nil if err does not indicate
// a misconfigured agent, for example after a load balancer's TCP probe.
func explainHandshakeError(err error) error {
	var alert *net.OpError
	var headerErr tls.RecordHeaderError
	switch {
	case errors.As(err, &alert) && alert.Op == "remote error":
		return errors.New("the agent rejected this bridge's certificate (" + alert.Err.Error() +
			"); see the agent log for the reason. Check that the agent's clouddriver.tls.pin matches the CA pin in \"fairlead status\", " +
			"that its clouddriver.tls.cacertFile contains the CA of agents.tls.certFile, and that both clocks are correct")
	case errors.As(err, &headerErr):
		return errors.New("the connection does not use TLS; remove clouddriver.insecure from the agent configuration. " +
			"If a proxy terminates TLS, set clouddriver.tls.proxied on the agent and agents.proxied on the bridge")
	}
	return nil
}
