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
		return told{TransportCredentials: insecure.NewCredentials(), service: s}
	}
	return told{TransportCredentials: credentials.NewTLS(config), service: s}
}

// Watch is what to accept connections from: one that connects and says nothing is one of nobody known, too.
func (s *Service) Watch(l net.Listener) net.Listener { return listener{l, &s.unidentified} }

type told struct {
	credentials.TransportCredentials

	service *Service
}

// ServerHandshake implements credentials.TransportCredentials.
func (t told) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	watched := raw
	if _, met := raw.(*unidentifiedConn); !met {
		watched = t.service.unidentified.meet(raw)
	}
	conn, info, err := t.TransportCredentials.ServerHandshake(watched)
	if reason := unfinished(err); reason != nil {
		t.service.refused(refusedHandshake, raw.RemoteAddr().String(), reason)
	}
	if err != nil {
		_ = watched.Close()
	}
	return conn, info, err
}

// Clone implements credentials.TransportCredentials.
func (t told) Clone() credentials.TransportCredentials {
	return told{TransportCredentials: t.TransportCredentials.Clone(), service: t.service}
}

// unfinished words why an agent broke off; nil: that does not tell (load balancers connect only to see that somebody
// listens).
func unfinished(err error) error {
	var alert *net.OpError
	var plain tls.RecordHeaderError
	switch {
	case errors.As(err, &alert) && alert.Op == "remote error":
		return errors.New("the agent rejected this bridge's certificate (" + alert.Err.Error() +
			"); see the agent log for the reason. Check that the agent's clouddriver.tls.pin matches the CA pin in \"fairlead status\", " +
			"that its clouddriver.tls.cacertFile contains the CA of agents.tls.certFile, and that both clocks are correct")
	case errors.As(err, &plain):
		return errors.New("the connection does not use TLS; remove clouddriver.insecure from the agent configuration. " +
			"If a proxy terminates TLS, set clouddriver.tls.proxied on the agent and agents.proxied on the bridge")
	}
	return nil
}
