package session

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// testCA is a certificate authority for tests.
type testCA struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

func newTestCA(t *testing.T) *testCA {
	t.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test CA"},
		NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().AddDate(10, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	a := &testCA{}
	a.certificate, a.key = signCertificate(t, template, nil)
	return a
}

// signCertificate creates a certificate, which is self-signed if issuer is nil.
func signCertificate(t *testing.T, template *x509.Certificate, issuer *testCA) (*x509.Certificate, *ecdsa.PrivateKey) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	parent, signer := template, key
	if issuer != nil {
		parent, signer = issuer.certificate, issuer.key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return certificate, key
}

func (a *testCA) pin() string {
	sum := sha256.Sum256(a.certificate.RawSubjectPublicKeyInfo)
	return "sha256:" + hex.EncodeToString(sum[:])
}

func (a *testCA) writePEM(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.certificate.Raw}),
		0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// issueLeaf returns a bridge certificate. If fullChain is set, the chain includes the CA.
func (a *testCA) issueLeaf(t *testing.T, expires time.Time, fullChain bool, names ...string) tls.Certificate {
	t.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "bridge"},
		NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: expires,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	certificate, key := signCertificate(t, template, a)
	chain := [][]byte{certificate.Raw}
	if fullChain {
		chain = append(chain, a.certificate.Raw)
	}
	return tls.Certificate{Certificate: chain, PrivateKey: key}
}

// handshake performs a real TLS handshake between a client with the given trust and a server with serverCert.
func handshake(t *testing.T, trust TLSTrust, address string, serverCert tls.Certificate) error {
	t.Helper()
	cfg, err := trust.TLSConfig(address, nil)
	if err != nil {
		return err
	}
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		serverConn, err := listener.Accept()
		if err != nil {
			return
		}
		defer func() { _ = serverConn.Close() }()
		_ = tls.Server(serverConn, &tls.Config{Certificates: []tls.Certificate{serverCert},
			MinVersion: tls.VersionTLS12, NextProtos: []string{"h2"}}).HandshakeContext(t.Context())
	}()
	clientConn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", listener.Addr().String())
	if err == nil {
		err = tls.Client(clientConn, cfg).HandshakeContext(t.Context())
		_ = clientConn.Close()
	}
	_ = listener.Close()
	<-served
	return err
}

func TestTrust_VerifiesBridgeCertificate(t *testing.T) {
	trusted, other := newTestCA(t), newTestCA(t)
	later, past := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	for name, c := range map[string]struct {
		trust   TLSTrust
		address string
		shown   tls.Certificate
		want    string // want is the expected error, or "" if the certificate is trusted.
	}{
		"the pinned CA, by DNS name": {TLSTrust{CAPin: trusted.pin()}, "bridge.example:9091",
			trusted.issueLeaf(t, later, true, "bridge.example"), ""},
		"the pinned CA, in upper case": {TLSTrust{CAPin: "sha256:" + strings.ToUpper(trusted.pin()[7:])},
			"bridge.example:9091", trusted.issueLeaf(t, later, true, "bridge.example"), ""},
		"one of two pinned CAs": {TLSTrust{CAPin: other.pin() + ", " + trusted.pin()}, "bridge.example:9091",
			trusted.issueLeaf(t, later, true, "bridge.example"), ""},
		"neither of two pinned CAs": {TLSTrust{CAPin: trusted.pin() + "," + trusted.pin()}, "bridge.example:9091",
			other.issueLeaf(t, later, true, "bridge.example"), other.pin()},
		"the pinned CA, by IPv4 address": {TLSTrust{CAPin: trusted.pin()}, "127.0.0.1:9091",
			trusted.issueLeaf(t, later, true, "127.0.0.1"), ""},
		"the pinned CA, by IPv6 address": {TLSTrust{CAPin: trusted.pin()},
			"[::1]:9091", trusted.issueLeaf(t, later, true, "::1"), ""},
		"the pinned CA, under another server name": {TLSTrust{CAPin: trusted.pin(), ServerName: "inner.example"},
			"outer.example:9091", trusted.issueLeaf(t, later, true, "inner.example"), ""},
		"the pinned CA's leaf for another name": {TLSTrust{CAPin: trusted.pin()}, "bridge.example:9091",
			trusted.issueLeaf(t, later, true, "elsewhere.example"), "not bridge.example"},
		"the pinned CA's leaf for another address": {TLSTrust{CAPin: trusted.pin()}, "127.0.0.1:9091",
			trusted.issueLeaf(t, later, true, "127.0.0.2"), "not 127.0.0.1"},
		"the pinned CA's leaf, expired": {TLSTrust{CAPin: trusted.pin()}, "bridge.example:9091",
			trusted.issueLeaf(t, past, true, "bridge.example"), "expired"},
		"the pinned CA's leaf without the CA": {TLSTrust{CAPin: trusted.pin()}, "bridge.example:9091",
			trusted.issueLeaf(t, later, false, "bridge.example"), "send the full chain"},
		"another CA than the pinned one": {TLSTrust{CAPin: trusted.pin()}, "bridge.example:9091",
			other.issueLeaf(t, later, true, "bridge.example"), other.pin()},
		"another CA's leaf beside the pinned CA": {TLSTrust{CAPin: trusted.pin()}, "bridge.example:9091",
			func() tls.Certificate {
				c := other.issueLeaf(t, later, false, "bridge.example")
				c.Certificate = append(c.Certificate, trusted.certificate.Raw)
				return c
			}(), "unknown authority"},
		"the CA of the file": {TLSTrust{CAFile: trusted.writePEM(t)}, "bridge.example:9091",
			trusted.issueLeaf(t, later, false, "bridge.example"), ""},
		"another CA than the file's": {TLSTrust{CAFile: trusted.writePEM(t)}, "bridge.example:9091",
			other.issueLeaf(t, later, true, "bridge.example"), "unknown authority"},
		"the file's CA, another name": {TLSTrust{CAFile: trusted.writePEM(t)}, "bridge.example:9091",
			trusted.issueLeaf(t, later, true, "elsewhere.example"), "not bridge.example"},
		"the pin overrides the file": {TLSTrust{CAFile: other.writePEM(t), CAPin: trusted.pin()}, "bridge.example:9091",
			other.issueLeaf(t, later, true, "bridge.example"), other.pin()},
		"the system CAs by default": {TLSTrust{}, "bridge.example:9091", trusted.issueLeaf(t, later, true,
			"bridge.example"),
			"unknown authority"},
	} {
		t.Run(name, func(t *testing.T) {
			err := handshake(t, c.trust, c.address, c.shown)
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
	if err := handshake(t, TLSTrust{CAPin: trusted.pin()}, "bridge.example:9091",
		other.issueLeaf(t, later, true, "bridge.example")); !errors.Is(err, ErrPinMismatch) {
		t.Errorf("%v is not ErrPin", err)
	}
}

func TestTrust_RejectsInvalidSettings(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty.pem")
	if err := os.WriteFile(empty, []byte("not a certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		trust   TLSTrust
		address string
		want    string
	}{
		{TLSTrust{CAPin: "sha256:12"}, "b:1", `clouddriver.tls.pin: invalid value "sha256:12": must be sha256: followed by 64 hexadecimal digits`},
		{TLSTrust{CAPin: strings.Repeat("ab", 32)}, "b:1", "clouddriver.tls.pin"},
		{TLSTrust{CAPin: "sha256:" + strings.Repeat("zz", 32)}, "b:1", "clouddriver.tls.pin"},
		{TLSTrust{CAFile: empty + "-absent"}, "b:1", "clouddriver.tls.cacertFile: open "},
		{TLSTrust{CAPin: ","}, "b:1", "clouddriver.tls.pin"},
		{TLSTrust{ProxyTerminatesTLS: true}, "b:1", "clouddriver.tls.pin"},
		{TLSTrust{CAFile: empty}, "b:1", "contains no PEM certificate"},
		{TLSTrust{}, "bridge", `clouddriver.grpc: invalid value "bridge": must be host:port`},
	} {
		if _, err := c.trust.TLSConfig(c.address, nil); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v at %s: %v, want %q", c.trust, c.address, err, c.want)
		}
		if _, err := New(Config{Address: c.address, Trust: c.trust}, nil); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("a session with %+v at %s: %v, want %q", c.trust, c.address, err, c.want)
		}
	}
}

// TestTrust_ReportsLargeClockSkew uses a certificate like those that bridges issue, which is valid from two hours ago
// for thirty days. A skew of one hour is tolerated.
func TestTrust_ReportsLargeClockSkew(t *testing.T) {
	a := newTestCA(t)
	serverCert := a.issueLeaf(t, time.Now().AddDate(0, 0, 30), true, "127.0.0.1")
	for skew, want := range map[time.Duration]string{
		-time.Hour:            "",
		time.Hour:             "",
		-3 * time.Hour:        "behind the bridge's; synchronize both clocks with NTP",
		31 * 24 * time.Hour:   "the bridge certificate expired at ",
		-400 * 24 * time.Hour: "synchronize both clocks with NTP",
	} {
		for name, trust := range map[string]TLSTrust{"pin": {CAPin: a.pin()}, "CA": {CAFile: a.writePEM(t)}} {
			trust.Now = func() time.Time { return time.Now().Add(skew) }
			err := handshake(t, trust, "127.0.0.1:9091", serverCert)
			if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want) ||
				!strings.Contains(err.Error(), "the local time is ")) {
				t.Errorf("a clock that is off by %s, %s: %v, want %q", skew, name, err, want)
			}
		}
	}
}
