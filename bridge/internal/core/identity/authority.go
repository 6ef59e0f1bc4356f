package identity

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/proto/proof"
)

const (
	authoritySecretName    = "ca" // name of the CA's row in the secrets table
	authorityValidityYears = 10
	serverCertificateTTL   = 30 * 24 * time.Hour
	// clockSkewAllowance is how far certificates are backdated, so that they are already valid on a machine whose clock
	// is an hour behind.
	clockSkewAllowance = 2 * time.Hour
)

// SecretStore holds the encrypted secrets that bridges share. It is implemented by store.Store.
type SecretStore interface {
	EncryptedSecret(ctx context.Context, name string) (ciphertext []byte, found bool, err error)
	GetOrCreateSecret(ctx context.Context, name string, ciphertext []byte) (stored []byte, err error)
}

// Authority is the built-in certificate authority, which all bridges of an installation share.
type Authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	// inactiveCAs holds the next CA and the previous CAs during a rotation.
	inactiveCAs []inactiveCA
}

// LoadOrCreateAuthority loads the CA, and creates it if none exists. If several bridges create one concurrently, all of
// them use the first that is stored.
func LoadOrCreateAuthority(ctx context.Context, secrets SecretStore, key *Keyring) (*Authority, error) {
	ciphertext, found, err := secrets.EncryptedSecret(ctx, authoritySecretName)
	if err != nil {
		return nil, err
	}
	if !found {
		if ciphertext, err = newEncryptedAuthority(key, time.Now()); err != nil {
			return nil, fmt.Errorf("cannot generate CA: %w", err)
		}
		if ciphertext, err = secrets.GetOrCreateSecret(ctx, authoritySecretName, ciphertext); err != nil {
			return nil, err
		}
	}
	return decryptAuthority(key, ciphertext)
}

// ReadAuthority reloads the CA for a running bridge. It returns nil if the database has no CA. It never creates a CA,
// because agents have pinned the CA that the bridge already uses.
func ReadAuthority(ctx context.Context, secrets SecretStore, key *Keyring) (*Authority, error) {
	ciphertext, found, err := secrets.EncryptedSecret(ctx, authoritySecretName)
	if err != nil || !found {
		return nil, err
	}
	return decryptAuthority(key, ciphertext)
}

func decryptAuthority(key *Keyring, ciphertext []byte) (*Authority, error) {
	text, err := key.Decrypt(authoritySecretName, ciphertext)
	if errors.Is(err, ErrWrongKey) {
		return nil, fmt.Errorf(
			"the CA in the database was encrypted with a different key; "+
				"if another installation uses this database, give this Spinnaker a separate database. "+
				"Otherwise, give this bridge the same key file as the other bridges. "+
				"After a restore, add the backup's key (docs/reference/recovery.md#restore-a-backup). "+
				"If the key is lost, follow docs/reference/recovery.md#lost-encryption-key (%w)", err)
	}
	if err != nil {
		return nil, err
	}
	return parseAuthority(text)
}

// CheckKey returns ErrWrongKey if key cannot decrypt the stored CA. It returns nil if no CA is stored yet.
func CheckKey(ctx context.Context, secrets SecretStore, key *Keyring) error {
	ciphertext, found, err := secrets.EncryptedSecret(ctx, authoritySecretName)
	if err != nil || !found {
		return err
	}
	_, err = key.Decrypt(authoritySecretName, ciphertext)
	return err
}

func newEncryptedAuthority(key *Keyring, now time.Time) ([]byte, error) {
	created, err := newAuthority(now)
	if err != nil {
		return nil, err
	}
	text, err := created.encode()
	if err != nil {
		return nil, err
	}
	return key.Encrypt(authoritySecretName, text)
}

func newAuthority(now time.Time) (*Authority, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	serial, err := newSerialNumber()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber:          serial,
		Subject:               pkix.Name{CommonName: "Fairlead bridges"},
		NotBefore:             now.Add(-clockSkewAllowance),
		NotAfter:              now.AddDate(authorityValidityYears, 0, 0),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	return &Authority{certificate: certificate, key: private}, err
}

func newSerialNumber() (*big.Int, error) {
	return rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
}

// PEM returns the CA certificate in PEM format.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.certificate.Raw})
}

// Pin returns the value with which agents pin the CA: "sha256:" and the hash of its SubjectPublicKeyInfo.
func (a *Authority) Pin() string { return proof.Pin(a.certificate) }

// ServerCertificate returns a getter for a bridge certificate that is valid for the given host names and IP addresses.
// The certificate is issued on first use and renewed before it expires. Its chain includes the CA certificate, which
// agents pin.
func (a *Authority) ServerCertificate(names []string) func() (*tls.Certificate, error) {
	server := &renewingCertificate{issue: func(now time.Time) (*tls.Certificate, error) {
		return a.issueServerCertificate(names, now)
	}}
	return func() (*tls.Certificate, error) { return server.get(time.Now()) }
}

// AgentTLSConfig returns the TLS configuration of the agent listener. The handshake requests a client certificate but
// does not verify it. AgentAuthenticator.Identify verifies it later, so that a rejected agent gets a useful error
// message instead of a TLS alert.
func AgentTLSConfig(certificate func() (*tls.Certificate, error)) *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"h2"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificate() },
		ClientAuth:     tls.RequestClientCert,
	}
}

// renewingCertificate caches a certificate and reissues it before it expires.
type renewingCertificate struct {
	issue func(now time.Time) (*tls.Certificate, error)

	mu      sync.Mutex
	current *tls.Certificate
	renewAt time.Time
}

func (s *renewingCertificate) get(now time.Time) (*tls.Certificate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current != nil && now.Before(s.renewAt) {
		return s.current, nil
	}
	created, err := s.issue(now)
	if err != nil {
		return nil, fmt.Errorf("cannot issue bridge certificate: %w", err)
	}
	s.current, s.renewAt = created, now.Add(serverCertificateTTL*2/3)
	return created, nil
}

func (a *Authority) issueServerCertificate(names []string, now time.Time) (*tls.Certificate, error) {
	template := &x509.Certificate{NotAfter: now.Add(serverCertificateTTL),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return a.issueBridgeCertificate(template, now)
}

// issueBridgeCertificate generates a key and a certificate for a bridge. The template provides the names, key usage and
// expiry.
func (a *Authority) issueBridgeCertificate(template *x509.Certificate, now time.Time) (*tls.Certificate, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	if template.SerialNumber, err = newSerialNumber(); err != nil {
		return nil, err
	}
	template.Subject = pkix.Name{CommonName: "Fairlead bridge"}
	template.NotBefore = now.Add(-clockSkewAllowance)
	template.KeyUsage = x509.KeyUsageDigitalSignature
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, &private.PublicKey, a.key)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der, a.certificate.Raw}, PrivateKey: private, Leaf: leaf}, nil
}

// ServerNames returns the names for a bridge certificate: the hostname, the loopback names and the configured names.
func ServerNames(hostname string, configured []string) []string {
	names := append([]string{hostname, "localhost", "127.0.0.1", "::1"}, configured...)
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
