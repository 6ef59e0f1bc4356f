package identity

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/proto/certfile"
)

// Credential is the agent's private key and, after enrollment, its certificate.
type Credential struct {
	store     Store
	agentName string

	mu        sync.Mutex
	key       crypto.Signer
	certChain [][]byte
	issuedAt  time.Time
	renewAt   time.Time
	expiresAt time.Time
	loaded    bool
	// tokenHash is the hash of the enrollment token that the certificate was issued for, or nil if that is unknown.
	tokenHash []byte
	// verifiedData is the stored data in which RepairStore last found the key. An enrolled key never changes.
	verifiedData []byte
}

// tokenHashPEMType is the type of the PEM block that stores the token hash.
const tokenHashPEMType = "ENROLMENT TOKEN SHA256"

// NewCredential returns an empty credential. If store is nil, the credential is kept only in memory. name is the
// agent's name, which identifies it in certificate requests.
func NewCredential(store Store, name string) *Credential {
	return &Credential{store: store, agentName: name}
}

// IsPersistent reports whether the credential survives a restart.
func (c *Credential) IsPersistent() bool { return c.store != nil }

// Certificate returns the certificate, or nil if there is no valid one, and reports whether renewal is due.
func (c *Credential) Certificate(now time.Time) (certificate *tls.Certificate, due bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.certChain) == 0 || !now.Before(c.expiresAt) {
		return nil, true
	}
	return &tls.Certificate{Certificate: c.certChain, PrivateKey: c.key}, !now.Before(c.renewAt)
}

// MatchesToken reports whether the certificate was issued for token, and therefore has that token's permissions. It
// also returns true if there is no record of which token the certificate was issued for.
func (c *Credential) MatchesToken(token string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tokenHash == nil || bytes.Equal(c.tokenHash, hashToken(token))
}

func hashToken(token string) []byte {
	sum := sha256.Sum256([]byte(token))
	return sum[:]
}

// RenewAt returns when the certificate should be renewed. It returns the zero time if there is no certificate.
func (c *Credential) RenewAt() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.certChain) == 0 {
		return time.Time{}
	}
	return c.renewAt
}

// Validity returns when the last certificate was issued and when it expires, or zero times if there was none.
func (c *Credential) Validity() (issuedAt, expiresAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.issuedAt, c.expiresAt
}

// CreateCSR returns a certificate signing request and the previous certificate, which may be expired or nil. If the
// credential has no private key yet, CreateCSR generates and stores a key first. The bridge therefore never issues a
// certificate for a key that could be lost.
func (c *Credential) CreateCSR(ctx context.Context) (request, previous []byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.store != nil && c.expiresAt.IsZero() {
		// This key has never had a certificate. Another replica may have stored the key that the token is bound to.
		c.loaded = false
	}
	if err := c.loadOrCreateKey(ctx); err != nil {
		return nil, nil, err
	}
	if len(c.certChain) > 0 {
		previous = c.certChain[0]
	}
	request, err = x509.CreateCertificateRequest(rand.Reader,
		&x509.CertificateRequest{Subject: pkix.Name{CommonName: c.agentName}}, c.key)
	return request, previous, err
}

// loadOrCreateKey loads the key from the store, or generates it. The caller must hold c.mu.
func (c *Credential) loadOrCreateKey(ctx context.Context) error {
	if c.loaded {
		return nil
	}
	if c.store == nil {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			return err
		}
		c.key, c.loaded = key, true
		return nil
	}
	pemData, err := c.store.Load(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", c.store, err)
	}
	if len(pemData) == 0 {
		if pemData, err = generateKeyPEM(); err != nil {
			return err
		}
		// Replicas that share the store all use the key that was stored first.
		if pemData, err = c.store.SaveIfAbsent(ctx, pemData); err != nil {
			return fmt.Errorf("%s: %w", c.store, err)
		}
	}
	if c.key, err = certfile.ParseKey(pemData, nil); err != nil {
		return fmt.Errorf("%s: %w; delete the stored certificate, and create a new enrollment token if the current token has no uses left", c.store,
			err)
	}
	c.loaded = true
	if stored, err := certfile.Parse(pemData, pemData, nil); err == nil {
		// The validity period comes from the bridge's clock but is compared with the local clock. A wrong local clock
		// only causes an early renewal.
		c.issuedAt = stored.Leaf.NotBefore
		lifetime := stored.Leaf.NotAfter.Sub(stored.Leaf.NotBefore)
		c.certChain, c.expiresAt, c.renewAt = stored.Certificate, stored.Leaf.NotAfter,
			stored.Leaf.NotAfter.Add(-lifetime/3)
		for block, rest := pem.Decode(pemData); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == tokenHashPEMType {
				c.tokenHash = block.Bytes
			}
		}
	}
	return nil
}

// Load reads the stored key and certificate, so that they can be used without enrolling.
func (c *Credential) Load(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.store == nil {
		return nil
	}
	return c.loadOrCreateKey(ctx)
}

// DropCertificate discards a certificate that the bridge has rejected. The key is kept.
func (c *Credential) DropCertificate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.certChain = nil
}

func generateKeyPEM() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	return encodeKey(key)
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// SetCertificate saves the certificate that the bridge issued for token. The expiry and the renewal time are durations
// from now, so they are correct even if the local clock is wrong.
func (c *Credential) SetCertificate(ctx context.Context, now time.Time, token string, chain [][]byte, lifetime,
	renewAfter time.Duration) error {
	return c.setCertificate(ctx, now, token, chain, lifetime, renewAfter, c.save)
}

// SetFallbackCertificate is like SetCertificate, for the previous identity that the bridge has renewed because it
// rejected token. It keeps another stored key, because the token may be bound to the key of a newer pod.
func (c *Credential) SetFallbackCertificate(ctx context.Context, now time.Time, token string, chain [][]byte, lifetime,
	renewAfter time.Duration) error {
	return c.setCertificate(ctx, now, token, chain, lifetime, renewAfter, c.saveUnlessOtherKey)
}

func (c *Credential) save(ctx context.Context, data []byte) error { return c.store.Save(ctx, data) }

func (c *Credential) saveUnlessOtherKey(ctx context.Context, data []byte) error {
	stored, err := c.store.SaveIfAbsent(ctx, data)
	if err != nil {
		return err
	}
	_, mismatch := certfile.Parse(data, stored, nil)
	if isOwnKey := mismatch == nil; isOwnKey {
		return c.store.Save(ctx, data)
	}
	return nil
}

func (c *Credential) setCertificate(ctx context.Context, now time.Time, token string, chain [][]byte, lifetime,
	renewAfter time.Duration, save func(context.Context, []byte) error) error {
	if len(chain) == 0 || lifetime <= 0 {
		return errors.New("the bridge did not issue a certificate")
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return fmt.Errorf("invalid agent certificate from the bridge: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	public, comparable := c.key.Public().(interface{ Equal(x crypto.PublicKey) bool })
	if !comparable || !public.Equal(leaf.PublicKey) {
		return errors.New("the certificate that the bridge issued does not match the agent's private key")
	}
	c.issuedAt = now
	c.certChain, c.expiresAt, c.renewAt, c.tokenHash = chain, now.Add(lifetime), now.Add(min(renewAfter, lifetime)),
		hashToken(token)
	if c.store == nil {
		return nil
	}
	pemData, err := c.encode()
	if err != nil {
		return err
	}
	if err := save(ctx, pemData); err != nil {
		return fmt.Errorf("%s: %w", c.store, err)
	}
	return nil
}

// encode returns the credential in its stored form. The caller must hold c.mu.
func (c *Credential) encode() ([]byte, error) {
	pemData, err := encodeKey(c.key)
	if err != nil {
		return nil, err
	}
	for _, der := range c.certChain {
		pemData = append(pemData, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	if c.tokenHash != nil {
		pemData = append(pemData, pem.EncodeToMemory(&pem.Block{Type: tokenHashPEMType, Bytes: c.tokenHash})...)
	}
	return pemData, nil
}
