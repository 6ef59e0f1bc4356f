package identity

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"net"
	"net/url"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/youmark/pkcs8"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/proof"
	"github.com/fairlead/fairlead/testenv"
)

// authority is an external CA.
type authority struct {
	t           *testing.T
	certificate *x509.Certificate
	key         crypto.Signer
}

func newAuthority(t *testing.T, name string) *authority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must.NoError(t, err)
	a := &authority{t: t, key: key}
	a.certificate, err = x509.ParseCertificate(der)
	must.NoError(t, err)
	return a
}

func (a *authority) pin() string { return proof.Pin(a.certificate) }

func (a *authority) pem() []byte { return encodePEM("CERTIFICATE", a.certificate.Raw) }

// revocationList returns a PEM-encoded CRL that revokes the certificates.
func (a *authority) revocationList(certificates ...[]byte) []byte {
	a.t.Helper()
	list := &x509.RevocationList{Number: big.NewInt(time.Now().UnixNano()), ThisUpdate: time.Now(),
		NextUpdate: time.Now().Add(time.Hour)}
	for _, text := range certificates {
		block, _ := pem.Decode(text)
		c, err := x509.ParseCertificate(block.Bytes)
		must.NoError(a.t, err)
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, a.certificate, a.key)
	must.NoError(a.t, err)
	return encodePEM("X509 CRL", der)
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// leaf describes a leaf certificate to sign.
type leaf struct {
	name      pkix.Name
	uri       string
	server    bool
	notBefore time.Time
}

func (a *authority) sign(key crypto.Signer, l leaf) []byte {
	a.t.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: l.name,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	if !l.notBefore.IsZero() {
		template.NotBefore, template.NotAfter = l.notBefore, l.notBefore.Add(time.Hour)
	}
	if l.uri != "" {
		u, err := url.Parse(l.uri)
		must.NoError(a.t, err)
		template.URIs = []*url.URL{u}
	}
	if l.server {
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
		template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, key.Public(), a.key)
	must.NoError(a.t, err)
	return encodePEM("CERTIFICATE", der)
}

func ecKey(t *testing.T) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must.NoError(t, err)
	return key
}

// keyFormats returns a private key in each supported encoding.
func keyFormats(t *testing.T) map[string]struct {
	key  crypto.Signer
	text []byte
} {
	t.Helper()
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	must.NoError(t, err)
	ec := ecKey(t)
	sec1, err := x509.MarshalECPrivateKey(ec)
	must.NoError(t, err)
	p8, err := x509.MarshalPKCS8PrivateKey(ec)
	must.NoError(t, err)
	encrypted, err := pkcs8.MarshalPrivateKey(rsaKey, []byte(keyPassword), nil)
	must.NoError(t, err)
	return map[string]struct {
		key  crypto.Signer
		text []byte
	}{
		"PKCS #1":           {rsaKey, encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(rsaKey))},
		"EC":                {ec, encodePEM("EC PRIVATE KEY", sec1)},
		"PKCS #8":           {ec, encodePEM("PRIVATE KEY", p8)},
		"encrypted PKCS #8": {rsaKey, encodePEM("ENCRYPTED PRIVATE KEY", encrypted)},
	}
}

const keyPassword = "planted-key-password"

// keyPEM encodes a key as PKCS #8 in PEM.
func keyPEM(t *testing.T, key crypto.Signer) []byte {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	must.NoError(t, err)
	return encodePEM("PRIVATE KEY", der)
}

// uidSubject returns a subject with a UID attribute, as in the Armory Scale Agent's documentation.
func uidSubject(id string) pkix.Name {
	return pkix.Name{CommonName: "agent",
		ExtraNames: []pkix.AttributeTypeAndValue{{Type: asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1},
			Value: id}}}
}

// copyKeyOnly writes only the private key of a PEM file to a new file, and returns the new path.
func copyKeyOnly(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	for rest := content; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			t.Fatalf("no key in %s", content)
		}
		if block.Type == "PRIVATE KEY" {
			return writeFile(t, t.TempDir(), "certificate.pem", pem.EncodeToMemory(block))
		}
	}
}

// run runs a program to completion and returns its output.
func (p *fixture) run(program string, arguments ...string) (string, error) {
	out, err := exec.CommandContext(p.t.Context(), program, arguments...).CombinedOutput()
	return string(out), err
}

func (p *fixture) eventually(f func() error) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), waitTimeout)
	defer cancel()
	must.NoError(p.t, testenv.Wait(ctx, func(context.Context) error { return f() }))
}
