package store_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
)

// newTestCA returns a CA certificate, and a server certificate for 127.0.0.1 with its key, in PEM format.
func newTestCA(t *testing.T) (ca, certificate, key []byte) {
	t.Helper()
	fatal := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	caKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	fatal(err)
	issuer := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "ca"},
		NotAfter: time.Now().Add(time.Hour),
		IsCA:     true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	caDER, err := x509.CreateCertificate(rand.Reader, issuer, issuer, caKey.Public(), caKey)
	fatal(err)
	serverKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	fatal(err)
	leaf := &x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "server"},
		NotAfter:    time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	leafDER, err := x509.CreateCertificate(rand.Reader, leaf, issuer, serverKey.Public(), caKey)
	fatal(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(serverKey)
	fatal(err)
	encode := func(kind string, der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}) }
	return encode("CERTIFICATE", caDER), encode("CERTIFICATE", leafDER), encode("PRIVATE KEY", keyDER)
}

// RDS and Aurora use their own CA, which is rotated periodically.
func TestOpen_ReloadsCAFile(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		t.Helper()
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	ca, certificate, key := newTestCA(t)
	otherCA, _, _ := newTestCA(t)
	d := storetest.StartMySQL(t, "--ssl-cert="+write("server.pem", certificate),
		"--ssl-key="+write("server.key", key)).NewDatabase(t)
	file := write("ca.pem", otherCA)
	cfg, err := config.LoadDatabase("", func(name string) (string, bool) {
		value, ok := map[string]string{"FAIRLEAD_DATABASE_DSN": d.DSN, "FAIRLEAD_DATABASE_CA_FILE": file}[name]
		return value, ok
	})
	if err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(store.Options{DSN: cfg.Database.DSN, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := s.Ping(t.Context()); err == nil || !strings.Contains(err.Error(), "certificate signed by unknown "+
		"authority") {
		t.Fatalf("Ping with an untrusted CA: got %v, want a verification error", err)
	}
	write("ca.pem", append(otherCA, ca...))
	deadline := time.Now().Add(30 * time.Second)
	for err = s.Ping(t.Context()); err != nil && time.Now().Before(deadline); err = s.Ping(t.Context()) {
		time.Sleep(50 * time.Millisecond)
	}
	if err != nil {
		t.Errorf("after the file was replaced: %v", err)
	}
}
