package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/proto/proof"
)

// Endpoint is the address that agents connect to.
type Endpoint struct {
	Address string
	// CAPin is the fingerprint of the CA that signs the endpoint's certificate. It is empty if a proxy terminates TLS
	// or the CA is unknown. Without a pin, the check tests only the TCP connection.
	CAPin string
}

const dialTimeout = 5 * time.Second

func endpointChecks() []check {
	return []check{{"agents-reach", "agents can reach the bridge", func(env *checkInput) string {
		if env.AgentEndpoint == nil {
			return "the agent endpoint is unknown without agents.advertise or --agent-address"
		}
		return ""
	}, checkEndpoint}}
}

// checkEndpoint connects from this host to the agent endpoint, and verifies the certificate as an agent would.
func checkEndpoint(ctx context.Context, env *checkInput) []Finding {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", env.AgentEndpoint.Address)
	if err != nil {
		return errorFinding(reasoncode.Unreachable,
			fmt.Sprintf("the agent endpoint %s is unreachable from this host: %v", env.AgentEndpoint.Address, err),
			"check agents.advertise, the port and endpoints of the bridge Service or load balancer (publishNotReadyAddresses is only for sidecars), and any firewall or network policy")
	}
	defer func() { _ = conn.Close() }()
	if env.AgentEndpoint.CAPin == "" {
		return nil
	}
	var chain []*x509.Certificate
	protocol := ""
	tlsConn := tls.Client(conn, &tls.Config{
		// Skip the standard verification, because the code below verifies the CA pin, as an agent does. No data is sent
		// on this connection.
		InsecureSkipVerify: true,
		MinVersion:         tls.VersionTLS12, NextProtos: []string{"h2", "http/1.1"},
		VerifyConnection: func(s tls.ConnectionState) error {
			chain, protocol = s.PeerCertificates, s.NegotiatedProtocol
			return nil
		},
	})
	// The check needs only the server's certificate chain. A handshake error is ignored if the chain was received,
	// because the server may require a client certificate.
	err = tlsConn.HandshakeContext(ctx)
	if len(chain) > 0 && protocol == "http/1.1" { // This is the admin port, which has the same certificate.
		err, chain = errors.New("the server negotiated HTTP/1.1 instead of gRPC"), nil
	}
	if len(chain) == 0 {
		return errorFinding(reasoncode.TLSFailed,
			fmt.Sprintf("the server at %s did not complete a TLS handshake as a bridge: %v", env.AgentEndpoint.Address, err),
			"use the port of agents.address (9091), not the admin or metrics port, and use TLS passthrough in any proxy unless agents.proxied and clouddriver.tls.proxied are set")
	}
	if pin := env.AgentEndpoint.CAPin; proof.Pinned(chain[len(chain)-1:], pin) == "" {
		return errorFinding(reasoncode.Mismatch,
			fmt.Sprintf("the server at %s presented a certificate that is not signed by this bridge's CA (%s)",
				env.AgentEndpoint.Address, pin),
			"correct the address if it points to another installation's bridge, or set agents.proxied and clouddriver.tls.proxied if a proxy terminates TLS")
	}
	return nil
}
