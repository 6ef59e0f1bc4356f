package certfile_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/proto/certfile"
)

// testCA is a CA that issues revocation lists.
type testCA struct {
	t           *testing.T
	key         *ecdsa.PrivateKey
	certificate *x509.Certificate
	crlNumber   int64
}

func newCA(t *testing.T, name string) *testCA {
	t.Helper()
	a := &testCA{t: t, key: newECKey(t)}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotAfter: time.Now().AddDate(10, 0, 0), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign}
	der := must[[]byte](t)(x509.CreateCertificate(rand.Reader, template, template, a.key.Public(), a.key))
	a.certificate = must[*x509.Certificate](t)(x509.ParseCertificate(der))
	return a
}

func (a *testCA) newCRL(serials ...int64) []byte {
	a.t.Helper()
	a.crlNumber++
	list := &x509.RevocationList{Number: big.NewInt(a.crlNumber), ThisUpdate: time.Now(),
		NextUpdate: time.Now().Add(time.Hour)}
	for _, s := range serials {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: big.NewInt(s), RevocationTime: time.Now()})
	}
	return must[[]byte](a.t)(x509.CreateRevocationList(rand.Reader, list, a.certificate, a.key))
}

func (a *testCA) leaf(serial int64) *x509.Certificate {
	return &x509.Certificate{RawIssuer: a.certificate.RawSubject, SerialNumber: big.NewInt(serial)}
}

// TestRevocations_ReloadsOnlyTrustedLists uses a fake clock, because files are polled at most once a second.
func TestRevocations_ReloadsOnlyTrustedLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		one, two, impostor := newCA(t, "one"), newCA(t, "two"), newCA(t, "one") // same name as the first CA
		cas, lists := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "crl.pem")
		save := func(file string, parts ...[]byte) {
			t.Helper()
			if err := os.WriteFile(file, slices.Concat(parts...), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
		}
		save(cas, encodePEM("CERTIFICATE", one.certificate.Raw), encodePEM("CERTIFICATE", two.certificate.Raw))
		pool := must[*certfile.Pool](t)(certfile.OpenPool(cas))
		for want, content := range map[string][]byte{
			"no certificate revocation list":       []byte("x"),
			"is not a revocation list":             encodePEM("CERTIFICATE", one.certificate.Raw),
			"is not signed by a CA in " + cas:      encodePEM("X509 CRL", impostor.newCRL(7)),
			"found in PEM (-----BEGIN X509 CRL---": nil,
		} {
			save(lists, content)
			if _, err := certfile.OpenRevocations(lists, pool); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
		}
		save(lists, encodePEM("X509 CRL", one.newCRL(7)), encodePEM("X509 CRL", two.newCRL()))
		r := must[*certfile.Revocations](t)(certfile.OpenRevocations(lists, pool))
		expect := func(sevenOfOne, eightOfOne, sevenOfTwo, problem bool) {
			t.Helper()
			for _, c := range []struct {
				of   *x509.Certificate
				want bool
			}{{one.leaf(7), sevenOfOne}, {one.leaf(8), eightOfOne}, {two.leaf(7), sevenOfTwo}} {
				if _, revoked := r.Since(c.of); revoked != c.want {
					t.Errorf("%s of %s revoked: %v", c.of.SerialNumber, c.of.RawIssuer, revoked)
				}
			}
			if err := r.Problem(); (err != nil) != problem {
				t.Errorf("problem: %v", err)
			}
		}
		expect(true, false, false, false)
		version := r.Version()
		if r.Version() != version {
			t.Error("the version changed, but the content did not")
		}
		save(lists, one.newCRL(7, 8)) // in DER
		expect(true, true, false, false)
		if r.Version() == version {
			t.Error("the content changed, but the version did not")
		}
		save(lists, encodePEM("X509 CRL", impostor.newCRL())) // would clear all revocations if it were trusted
		expect(true, true, false, true)
		// An untrusted CRL does not prevent the trusted CRLs in the file from loading.
		save(lists, encodePEM("X509 CRL", impostor.newCRL()), encodePEM("X509 CRL", two.newCRL(7)))
		expect(true, true, true, true)
		// A CA is added after its CRL.
		late := newCA(t, "late")
		save(lists, encodePEM("X509 CRL", one.newCRL(7)), encodePEM("X509 CRL", late.newCRL(7)))
		expect(true, false, false, true)
		save(cas, encodePEM("CERTIFICATE", one.certificate.Raw), encodePEM("CERTIFICATE", two.certificate.Raw),
			encodePEM("CERTIFICATE", late.certificate.Raw))
		expect(true, false, false, false)
		if _, revoked := r.Since(late.leaf(7)); !revoked {
			t.Error("a CRL loaded before its CA was trusted is still ignored")
		}
		if next := r.NextUpdate(); time.Until(next) > time.Hour || next.Before(time.Now()) {
			t.Errorf("next update %s", next)
		}
	})
}

func FuzzRevocations(f *testing.F) {
	f.Add([]byte("-----BEGIN X509 CRL-----\n-----END X509 CRL-----"))
	dir := f.TempDir()
	cas := filepath.Join(dir, "ca")
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		f.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		f.Fatal(err)
	}
	if err := os.WriteFile(cas, encodePEM("CERTIFICATE", der), 0o600); err != nil {
		f.Fatal(err)
	}
	pool, err := certfile.OpenPool(cas)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		file := filepath.Join(t.TempDir(), "crl")
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := certfile.OpenRevocations(file, pool); err == nil {
			t.Error("accepted a CRL that no trusted CA signed")
		}
	})
}
