package session

import (
	"bytes"
	"crypto/tls"
	"net"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestHandshake_KeepsClientCertificates(t *testing.T) {
	certificate := newSelfSignedCertificate(t)
	config := identity.AgentTLSConfig(func() (*tls.Certificate, error) { return certificate, nil })
	creds := New(Config{Accounts: accounts.New(accounts.Options{})}).TransportCredentials(config)

	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		serverEnd, clientEnd := net.Pipe()
		client := tls.Client(clientEnd, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"},
			MaxVersion: version, Certificates: []tls.Certificate{*certificate}})
		var reading sync.WaitGroup
		reading.Go(func() { _, _ = client.Read(make([]byte, 1)) })
		conn, info, err := creds.ServerHandshake(serverEnd)
		must.NoError(t, err)
		must.NoError(t, conn.Close())
		reading.Wait()

		chain, err := clientCertificates(info)
		must.NoError(t, err)
		if len(chain) != 1 || !bytes.Equal(chain[0].Raw, certificate.Certificate[0]) {
			t.Errorf("%s: got the chain %v", tls.VersionName(version), chain)
		}
	}
}
