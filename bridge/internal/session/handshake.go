package session

import (
	"crypto/tls"
	"errors"
	"net"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// Credentials are the TLS of agents, nil: there is none. They watch over connections on which nobody is known, and tell
// of agents that do not get as far as to be asked who they are: at this end, too, somebody has to read why one does not
// come.
func (s *Service) Credentials(config *tls.Config) credentials.TransportCredentials {
	if config == nil {
		return trackingCredentials{TransportCredentials: insecure.NewCredentials(), service: s}
	}
	return trackingCredentials{TransportCredentials: credentials.NewTLS(config), service: s}
}

// Watch is what to accept connections from: one that connects and says nothing is one of nobody known, too.
func (s *Service) WrapListener(l net.Listener) net.Listener {
	return trackingListener{l, &s.unauthenticated}
}

type trackingCredentials struct {
	credentials.TransportCredentials

	service *Service
}

// ServerHandshake implements credentials.TransportCredentials.
func (t trackingCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	tracked := raw
	if _, isTracked := raw.(*trackedConn); !isTracked {
		tracked = t.service.unauthenticated.track(raw)
	}
	conn, info, err := t.TransportCredentials.ServerHandshake(tracked)
	if reason := explainHandshakeError(err); reason != nil {
		t.service.recordRejection(rejectedHandshake, raw.RemoteAddr().String(), reason)
	}
	if err != nil {
		_ = tracked.Close()
	}
	return conn, info, err
}

// Clone implements credentials.TransportCredentials.
func (t trackingCredentials) Clone() credentials.TransportCredentials {
	return trackingCredentials{TransportCredentials: t.TransportCredentials.Clone(), service: t.service}
}

// unfinished words why an agent broke off; nil: that does not tell (load balancers connect only to see that somebody
// listens).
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
