package store_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// newTestCA returns a CA certificate, and a server certificate for 127.0.0.1 with its key, in PEM format.
func newTestCA(t *testing.T) (ca, certificate, key []byte) {
	t.Helper()
	return newTestCAFor(t, net.IPv4(127, 0, 0, 1))
}

// newTestCAFor is like newTestCA. Without addresses, the certificate has no alternative names, like Cloud SQL's.
func newTestCAFor(t *testing.T, addresses ...net.IP) (ca, certificate, key []byte) {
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
	leaf := &x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "project:instance"},
		NotAfter:    time.Now().Add(time.Hour),
		IPAddresses: addresses, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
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

func TestOpen_VerifiesCloudSQLCertificate(t *testing.T) {
	write := func(content []byte) string {
		file := filepath.Join(t.TempDir(), "file.pem")
		must.NoError(t, os.WriteFile(file, content, 0o600))
		return file
	}
	ca, certificate, key := newTestCAFor(t)
	otherCA, _, _ := newTestCAFor(t)
	d := storetest.StartMySQL(t, "--ssl-cert="+write(certificate), "--ssl-key="+write(key)).NewDatabase(t)
	c, err := dsn.Parse(d.DSN, dsn.Settings{})
	must.NoError(t, err)
	url := "jdbc:mysql://" + c.Address + "/" + d.Name + "?user=" + c.User + "&password=" + c.Password + "&"
	files := map[string]string{"none": "", "right": write(ca), "wrong": write(otherCA)}
	// Each mode connects with at most one of the CA files.
	for options, accepted := range map[string]string{
		"sslMode=DISABLED": "none", "sslMode=PREFERRED": "none", "sslMode=REQUIRED": "none",
		"sslMode=VERIFY_CA": "right", "useSSL=true&verifyServerCertificate=true": "right",
		"sslMode=VERIFY_IDENTITY": "", "sslMode=VERIFY_IDENTITY&verifyServerCertificate=true": "",
	} {
		for name, file := range files {
			installed, err := dsn.Parse(url+options, dsn.Settings{HasCA: file != ""})
			must.NoError(t, err)
			for _, text := range []string{url + options, installed.DSN} {
				err := openConfigured(t, text, file).Ping(t.Context())
				_, isRejected := errors.AsType[*tls.CertificateVerificationError](err)
				if name == accepted && err != nil || name != accepted && !isRejected {
					t.Errorf("%s with CA %s: got %v", options, name, err)
				}
			}
		}
	}
}

func TestVerifyCA_ChecksHostIfCAIsPublic(t *testing.T) {
	ca, certificate, key := newTestCA(t)
	pair, err := tls.X509KeyPair(certificate, key)
	must.NoError(t, err)
	chain, roots := []*x509.Certificate{pair.Leaf}, x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	must.NoError(t, store.VerifyCA(chain, "other", roots, x509.NewCertPool()))
	must.NoError(t, store.VerifyCA(chain, "127.0.0.1", roots, roots))
	if err := store.VerifyCA(chain, "other", roots, roots); !errors.As(err, &x509.HostnameError{}) {
		t.Errorf("got %v, want an error about the host name", err)
	}
}
