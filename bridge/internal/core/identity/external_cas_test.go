package identity_test

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/proto/certfile"
)

// newCAPool writes the CAs to a file and opens it as a pool.
func newCAPool(t *testing.T, list ...*x509.Certificate) *certfile.Pool {
	t.Helper()
	file := filepath.Join(t.TempDir(), "ca.crt")
	writeCAFile(t, file, list...)
	pool, err := certfile.OpenPool(file)
	if err != nil {
		t.Fatal(err)
	}
	return pool
}

func writeCAFile(t *testing.T, file string, list ...*x509.Certificate) {
	t.Helper()
	var text []byte
	for _, c := range list {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// This test uses a fake clock, because the files are checked only once per second.
func TestExternalCAs_RejectsRevokedCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caKey, key := newECKey(t), newECKey(t)
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "CA"},
			NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true,
			KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign}
		ca := signCertificate(t, template, template, caKey, caKey)
		other := signCertificate(t, template, template, key, key)
		newChain := func(serial int64) []*x509.Certificate {
			return []*x509.Certificate{signCertificate(t, &x509.Certificate{SerialNumber: big.NewInt(serial),
				Subject: pkix.Name{CommonName: "agent"}, NotAfter: time.Now().Add(time.Hour),
				ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, ca, key, caKey)}
		}
		dir := t.TempDir()
		cas, crlFile := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "crl")
		number := int64(0)
		revoke := func(serials ...int64) {
			t.Helper()
			number++
			list := &x509.RevocationList{Number: big.NewInt(number), ThisUpdate: time.Now(),
				NextUpdate: time.Now().Add(time.Minute)}
			for _, s := range serials {
				list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
					x509.RevocationListEntry{SerialNumber: big.NewInt(s), RevocationTime: time.Now()})
			}
			der, err := x509.CreateRevocationList(rand.Reader, list, ca, caKey)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(crlFile, der, 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
		}
		writeCAFile(t, cas, ca)
		revoke(2)
		external := &identity.ExternalCAs{}
		var err error
		if external.CAs, err = certfile.OpenPool(cas); err != nil {
			t.Fatal(err)
		}
		if external.Revocations, err = certfile.OpenRevocations(crlFile, external.CAs); err != nil {
			t.Fatal(err)
		}
		rule := identity.CertificateRule{Accounts: []string{"*"}, Subject: []string{"^CN=agent$"}}
		if err := rule.Compile(); err != nil {
			t.Fatal(err)
		}
		agents := identity.NewAgentAuthenticator(identity.AgentAuthConfig{ExternalCAs: external,
			CertificateRules: []identity.CertificateRule{rule}})
		if _, err := agents.Identify(t.Context(), identity.AgentCredentials{Certificates: newChain(2)}); !errors.Is(err,
			identity.ErrUnauthenticated) ||
			!strings.Contains(err.Error(), "serial number 2 was revoked by its CA (CN=CA) at ") {
			t.Errorf("revoked certificate: %v", err)
		}
		id, err := agents.Identify(t.Context(), identity.AgentCredentials{Certificates: newChain(3)})
		if err != nil || id.Revalidate() != nil {
			t.Fatalf("valid certificate: %v", err)
		}
		revoke(2, 4)
		if err := id.Revalidate(); err != nil {
			t.Errorf("another one was revoked: %v", err)
		}
		revoke(2, 3)
		if err := id.Revalidate(); !errors.Is(err, identity.ErrUnauthenticated) ||
			!strings.Contains(err.Error(), "serial number 3 was revoked by its CA") {
			t.Errorf("it was revoked meanwhile: %v", err)
		}
		revoke()
		if id, err = agents.Identify(t.Context(), identity.AgentCredentials{Certificates: newChain(3)}); err != nil {
			t.Fatalf("it is on no list any more: %v", err)
		}
		// Remove the certificate's CA.
		writeCAFile(t, cas, other)
		time.Sleep(2 * time.Second)
		if err := id.Revalidate(); !errors.Is(err, identity.ErrUnauthenticated) ||
			!strings.Contains(err.Error(), "add the CA to agents.tls.clientCaFile") {
			t.Errorf("after its CA was removed: %v", err)
		}
		time.Sleep(2 * time.Minute)
		if list := external.Problems("cas", "lists"); len(list) != 1 ||
			!strings.Contains(list[0], "lists was due for an update at") {
			t.Errorf("problems: %q", list)
		}
	})
}

func TestPluginAuthenticator_VerifiesCertificates(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	s := d.Open(t)
	key, _ := newKeyring(t)
	authority, err := identity.LoadOrCreateAuthority(t.Context(), s, key)
	if err != nil {
		t.Fatal(err)
	}
	tokens := startTokenManager(t, s)
	current := authority
	plugins := &identity.PluginAuthenticator{Tokens: tokens, Authority: func() *identity.Authority { return current }}
	agents := identity.NewAgentAuthenticator(identity.AgentAuthConfig{Tokens: tokens,
		Authority: func() *identity.Authority {
			return current
		}})

	pluginKey := newECKey(t)
	issued, err := plugins.IssueCertificate(t.Context(), newCSR(t, pluginKey), 0, "test")
	if err != nil {
		t.Fatal(err)
	}
	chain := parseSingleChain(t, issued.Certificate)
	id, err := plugins.Identify(t.Context(), chain)
	if err != nil || time.Until(id.ExpiresAt) < identity.DefaultPluginTTL-time.Hour || id.Invalidated == nil {
		t.Fatalf("%+v, %v", id, err)
	}
	expectRejected := func(what string, chain []*x509.Certificate, want string) {
		t.Helper()
		if _, err := plugins.Identify(t.Context(), chain); !errors.Is(err, identity.ErrUnauthenticated) ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", what, err, want)
		}
	}
	// Agent and plugin certificates are not interchangeable.
	_, token, err := tokens.Create(t.Context(), []string{"*"}, 0, "")
	if err != nil {
		t.Fatal(err)
	}
	enrolled, err := agents.Enroll(t.Context(), identity.EnrollRequest{Token: token, CSR: newCSR(t, newECKey(t))})
	if err != nil {
		t.Fatal(err)
	}
	expectRejected("an agent", parseSingleChain(t, enrolled.Certificates[0]),
		`not issued to a plugin (see "fairlead plugin certificate")`)
	if _, err := agents.Identify(t.Context(), identity.AgentCredentials{Certificates: chain}); !errors.Is(err,
		identity.ErrUnauthenticated) || !strings.Contains(err.Error(), "not issued to an agent") {
		t.Errorf("a plugin among agents: %v", err)
	}
	expectRejected("nothing", nil, "presented no client certificate")
	uri, _ := url.Parse("spiffe://prod.example/ns/spinnaker/sa/clouddriver")
	caKey := newECKey(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "CA"},
		NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	ca := signCertificate(t, template, template, caKey, caKey)
	external := []*x509.Certificate{signCertificate(t, &x509.Certificate{SerialNumber: big.NewInt(2),
		Subject: pkix.Name{CommonName: "clouddriver"}, URIs: []*url.URL{uri}, NotAfter: time.Now().Add(time.Hour),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, ca, pluginKey, caKey)}
	expectRejected("another CA", external, "issued by an untrusted CA (CN=CA); set plugin.tls.clientCaFile")
	plugins.ExternalCAs = &identity.ExternalCAs{CAs: newCAPool(t, ca)}
	plugins.AllowedNames = []string{"spiffe://prod.example/ns/other/*"}
	expectRejected("another name", external, "matches plugin.tls.clientNames")
	plugins.AllowedNames = []string{"spiffe://prod.example/ns/spinnaker/*"}
	if id, err := plugins.Identify(t.Context(), external); err != nil || !id.ExpiresAt.Equal(external[0].NotAfter) {
		t.Errorf("a given certificate: %+v, %v", id, err)
	}
	// A self-signed certificate is rejected even if it imitates a plugin certificate.
	self := &x509.Certificate{SerialNumber: big.NewInt(3), Subject: pkix.Name{CommonName: "Fairlead bridges"},
		NotAfter:    time.Now().Add(time.Hour),
		URIs:        []*url.URL{{Scheme: "fairlead", Host: "plugin", Path: "/" + issued.ID}},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	expectRejected("self-made", []*x509.Certificate{signCertificate(t, self, self, pluginKey, pluginKey)},
		"add the CA to plugin.tls.clientCaFile")

	if err := tokens.Revoke(t.Context(), issued.ID); err != nil {
		t.Fatal(err)
	}
	<-id.Invalidated
	expectRejected("revoked", chain, "was revoked")
	current = nil
	if _, err := (&identity.PluginAuthenticator{Tokens: tokens, Authority: plugins.Authority}).Identify(t.Context(),
		chain); !errors.Is(err, identity.ErrUnavailable) {
		t.Errorf("before the authority is known: %v", err)
	}
	for want, c := range map[string]struct {
		csr  []byte
		life time.Duration
	}{"csr: not a valid certificate signing request": {[]byte("x"), 0},
		"ttl: invalid value 1m0s: must be between":       {newCSR(t, pluginKey), time.Minute},
		"ttl: invalid value 87600h0m0s: must be between": {newCSR(t, pluginKey), 87600 * time.Hour}} {
		if _, err := plugins.IssueCertificate(t.Context(), c.csr, c.life, ""); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func parseSingleChain(t *testing.T, der []byte) []*x509.Certificate {
	t.Helper()
	c, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return []*x509.Certificate{c}
}
