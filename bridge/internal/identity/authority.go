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
	"sync"
	"time"

	"github.com/fairlead/fairlead/proto/proof"
)

const (
	authoritySecretName    = "ca" // its name in the database
	authorityValidityYears = 10
	serverCertificateTTL   = 30 * 24 * time.Hour
	// A clock that is an hour behind must not find a certificate of the future.
	clockSkewAllowance = 2 * time.Hour
)

// Secrets is where bridges share what is sealed (store.Store).
type SecretStore interface {
	Secret(ctx context.Context, name string) (ciphertext []byte, found bool, err error)
	GetOrCreateSecret(ctx context.Context, name string, ciphertext []byte) (stored []byte, err error)
}

// Authority is the certificate authority of all bridges of an install.
type Authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	// relatives are those that come after it, or were before.
	inactive []inactiveCA
}

// LoadAuthority reads the authority, or makes it when there is none. Of several bridges that make one at the same time
// one wins.
func LoadOrCreateAuthority(ctx context.Context, secrets SecretStore, key *Keyring) (*Authority, error) {
	ciphertext, found, err := secrets.Secret(ctx, authoritySecretName)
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

// ReadAuthority reads the authority as it is now, for a bridge that runs; nil: there is none. It makes none: agents
// know the one that the bridge has, whatever became of the database.
func ReadAuthority(ctx context.Context, secrets SecretStore, key *Keyring) (*Authority, error) {
	ciphertext, found, err := secrets.Secret(ctx, authoritySecretName)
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
				"give this bridge the same key file as the other bridges. "+
				"If the key is lost, follow docs/runbooks/lost-key.md: delete row %q from table fairlead_secret, restart to generate a new CA, and give every agent the new pin (%w)", authoritySecretName, err)
	}
	if err != nil {
		return nil, err
	}
	return parseAuthority(text)
}

// CheckKey tells whether a key opens what bridges keep in the database: ErrWrongKey if it does not, nil if there is
// nothing yet.
func CheckKey(ctx context.Context, secrets SecretStore, key *Keyring) error {
	ciphertext, found, err := secrets.Secret(ctx, authoritySecretName)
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

// PEM is the authority's certificate.
func (a *Authority) PEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.certificate.Raw})
}

// Pin is what agents know the authority by: "sha256:" and the hash of its public key (SubjectPublicKeyInfo).
func (a *Authority) Pin() string { return proof.Pin(a.certificate) }

// Certificate returns a bridge's certificate for the names and addresses given. It is made when it is first needed and
// again before it expires, and comes with the authority's, which agents pin.
func (a *Authority) ServerCertificate(names []string) func() (*tls.Certificate, error) {
	server := &renewingCertificate{issue: func(now time.Time) (*tls.Certificate, error) {
		return a.issueServer(names, now)
	}}
	return func() (*tls.Certificate, error) { return server.get(time.Now()) }
}

// AgentsTLS is the TLS configuration of a listener that agents dial. A client's certificate is taken as it is: who its
// owner is, and why not, is said by Agents.Identify in words that an agent can show, where a failed handshake could
// not.
func AgentTLSConfig(certificate func() (*tls.Certificate, error)) *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"h2"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificate() },
		ClientAuth:     tls.RequestClientCert,
	}
}

// renewing is a certificate that renews itself.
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

func (a *Authority) issueServer(names []string, now time.Time) (*tls.Certificate, error) {
	template := &x509.Certificate{NotAfter: now.Add(serverCertificateTTL),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return a.issue(template, now)
}

// issue makes a key and a certificate of a bridge; the template gives names, usage and end.
func (a *Authority) issue(template *x509.Certificate, now time.Time) (*tls.Certificate, error) {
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

// ServerNames are the names that a bridge's certificate is valid for: its host's, the loopback ones, and those
// configured.
func ServerNames(hostname string, configured []string) []string {
	var names []string
	for _, name := range append([]string{hostname, "localhost", "127.0.0.1", "::1"}, configured...) {
		if name != "" {
			names = append(names, name)
		}
	}
	return names
}
