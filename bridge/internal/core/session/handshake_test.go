package session

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func newSelfSignedCertificate(t *testing.T) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func TestHandshake_TracksSilentConnection(t *testing.T) {
	s := New(Config{Accounts: accounts.New(accounts.Options{}), Log: slog.New(slog.DiscardHandler)})
	creds := s.TransportCredentials(&tls.Config{Certificates: []tls.Certificate{*newSelfSignedCertificate(t)}})
	silent, serverConn := net.Pipe()
	done := make(chan error, 1)
	go func() {
		_, _, err := creds.ServerHandshake(serverConn)
		done <- err
	}()
	count := func() int {
		s.unauthenticatedConns.mu.Lock()
		defer s.unauthenticatedConns.mu.Unlock()
		return len(s.unauthenticatedConns.connsByRemoteAddr)
	}
	for deadline := time.Now().Add(time.Minute); count() == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Error("it is not counted")
			break
		}
	}
	_ = silent.Close()
	if err := <-done; err == nil || count() != 0 {
		t.Errorf("after it went: %v, and %d are counted", err, count())
	}
}

func TestHandshake_WaitsForSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Accounts: accounts.New(accounts.Options{}), Log: slog.New(slog.DiscardHandler)})
		creds := s.TransportCredentials(&tls.Config{SessionTicketsDisabled: true,
			Certificates: []tls.Certificate{*newSelfSignedCertificate(t)}})
		slots := creds.(trackingCredentials).handshakeSlots
		if cap(slots) != runtime.GOMAXPROCS(0) {
			t.Fatalf("got %d slots, want one for each CPU", cap(slots))
		}
		for range cap(slots) {
			slots <- struct{}{}
		}
		agentConn, serverConn := net.Pipe()
		defer agentConn.Close()
		done := make(chan error, 2)
		go func() {
			done <- tls.Client(agentConn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}).Handshake()
		}()
		go func() {
			_, _, err := creds.ServerHandshake(serverConn)
			done <- err
		}()
		if synctest.Wait(); len(done) > 0 {
			t.Fatalf("the handshake ended without a slot: %v", <-done)
		}

		<-slots
		must.NoError(t, errors.Join(<-done, <-done))
		if len(slots) == cap(slots) {
			t.Error("the handshake kept its slot")
		}
	})
}

func TestHandshake_LogsFailureReason(t *testing.T) {
	certificate := newSelfSignedCertificate(t)
	for name, c := range map[string]struct {
		agent func(conn net.Conn) error
		says  []string
	}{
		"another pin": {func(conn net.Conn) error {
			return tls.Client(conn,
				&tls.Config{InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error {
					return errors.New("does not match the pin")
				}}).HandshakeContext(t.Context())
		}, []string{"what=handshake", "remote=127.0.0.1", "bad certificate", "clouddriver.tls.pin", "fairlead status",
			"clouddriver.tls.cacertFile", "clock"}},
		"another CA": {func(conn net.Conn) error {
			return tls.Client(conn,
				&tls.Config{ServerName: "bridge", RootCAs: x509.NewCertPool()}).HandshakeContext(t.Context())
		}, []string{"what=handshake", "clouddriver.tls.cacertFile"}},
		"no TLS": {func(conn net.Conn) error {
			_, err := conn.Write([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"))
			return err
		}, []string{"what=handshake", "clouddriver.insecure", "clouddriver.tls.proxied", "agents.proxied"}},
		"a probe of a load balancer": {func(net.Conn) error { return nil }, nil},
	} {
		var log bytes.Buffer
		s := New(Config{Accounts: accounts.New(accounts.Options{}), Log: slog.New(slog.NewTextHandler(&log, nil))})
		creds := s.TransportCredentials(&tls.Config{NextProtos: []string{"h2"},
			Certificates: []tls.Certificate{*certificate}}).Clone()
		listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() {
			conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", listener.Addr().String())
			if err == nil {
				err = c.agent(conn)
				_ = conn.Close()
			}
			done <- err
		}()
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := creds.ServerHandshake(conn); err == nil {
			t.Errorf("%s: the handshake succeeded", name)
		}
		<-done //nolint:errcheck // Only the server's log is checked.
		_, _ = conn.Close(), listener.Close()
		for _, part := range c.says {
			if !strings.Contains(log.String(), part) {
				t.Errorf("%s: the log does not contain %q: %s", name, part, &log)
			}
		}
		if c.says == nil && log.Len() > 0 {
			t.Errorf("%s: unexpected log: %s", name, &log)
		}
	}
}

func TestHandshake_PassesPlaintextWithoutTLSConfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The data exceeds any TLS record, so a connection that waits for a handshake slot after one would stall.
		data := "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + strings.Repeat("x", 1<<16)
		agentConn, serverConn := net.Pipe()
		defer serverConn.Close()
		sent := make(chan error, 1)
		go func() {
			_, err := io.WriteString(agentConn, data)
			sent <- errors.Join(err, agentConn.Close())
		}()

		conn, info, err := newUnloadedService().TransportCredentials(nil).ServerHandshake(serverConn)
		must.NoError(t, err)
		defer conn.Close()
		got, err := io.ReadAll(conn)
		if err != nil || string(got) != data || info.AuthType() != "insecure" {
			t.Fatalf("got %d bytes and %v over a connection of type %q", len(got), err, info.AuthType())
		}
		must.NoError(t, <-sent)
	})
}
