package session

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/fairlead/fairlead/internal/testing/fakeproxy"
	"github.com/fairlead/fairlead/internal/testing/grpctest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

func TestConnection_PresentsCertificateOnlyToBridge(t *testing.T) {
	ca := newTestCA(t)
	for _, isProxy := range []bool{false, true} {
		hasCertificate := make(chan bool, 1)
		serverTLS := &tls.Config{ClientAuth: tls.RequestClientCert,
			Certificates: []tls.Certificate{ca.issueLeaf(t, time.Now().Add(time.Hour), true, "127.0.0.1")},
			VerifyConnection: func(state tls.ConnectionState) error {
				select {
				case hasCertificate <- len(state.PeerCertificates) > 0:
				default: // The agent has reconnected.
				}
				return nil
			}}
		listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
		must.NoError(t, err)
		grpctest.Serve(t, grpc.NewServer(grpc.Creds(credentials.NewTLS(serverTLS))), listener)

		startAgent(t, listener.Addr().String(), func(cfg *Config, _ *fakeBackend) {
			cfg.Plaintext = false
			cfg.Trust = TLSTrust{CAPin: ca.pin(), CAFile: ca.writePEM(t), ProxyTerminatesTLS: isProxy}
			cfg.EnrollmentToken = func() (string, error) { return "token", nil }
			cfg.Credential = newEnrolledCredential(t, nil, "token", time.Now())
		})
		if got := must.Receive(t, waitTimeout, "the handshake", hasCertificate); got == isProxy {
			t.Errorf("proxy %t: presented a certificate: %t", isProxy, got)
		}
	}
}

// The agent must neither bypass its proxy or TLS settings for such an address, nor treat the failure as permanent.
func TestConnection_DiscardsUnusableAddressFromBridge(t *testing.T) {
	configured := unreachable.Address(t)
	for name, c := range map[string]struct{ proxy, address, want string }{
		"no port":       {"", unreachable.Host, "must be host:port"},
		"invalid proxy": {"ftp://" + configured, fakeproxy.ProxiedAddress(configured), "invalid proxy URL"},
	} {
		setProxy(t, c.proxy)
		cfg := leaveConfig(configured)
		cfg.Plaintext, cfg.NoProxy = false, c.proxy == ""
		cfg.Trust = TLSTrust{CAPin: newTestCA(t).pin()}
		cfg.ServiceAccountToken = cfg.EnrollmentToken
		s, err := New(cfg, nil)
		must.NoError(t, err)

		result := s.runConnection(t.Context(), t.Context(), c.address)
		if result.permanentFailure || !strings.Contains(result.reason, c.want) {
			t.Errorf("%s: got %+v", name, result)
		}
	}
}
