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

// Credential is an enrolled certificate with its key, or the wish for one.
type Credential struct {
	store     Store
	agentName string

	mu        sync.Mutex
	key       crypto.Signer
	chain     [][]byte
	renewAt   time.Time
	expiresAt time.Time
	loaded    bool
	// token is the hash of the enrolment token that the certificate was given for; nil: not known.
	tokenHash []byte
}

// tokenBlock is the PEM block that keeps it.
const tokenHashPEMType = "ENROLMENT TOKEN SHA256"

// NewCredential returns an empty credential. keep may be nil: it lives in memory. name is the agent's, for people who
// see its request.
func NewCredential(store Store, name string) *Credential {
	return &Credential{store: store, agentName: name}
}

// Kept tells whether it outlives the process.
func (c *Credential) IsPersistent() bool { return c.store != nil }

// Certificate returns what can be shown now, nil if there is nothing, and whether it is time for the next one.
func (c *Credential) Certificate(now time.Time) (certificate *tls.Certificate, due bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.chain) == 0 || !now.Before(c.expiresAt) {
		return nil, true
	}
	return &tls.Certificate{Certificate: c.chain, PrivateKey: c.key}, !now.Before(c.renewAt)
}

// IsOf tells whether the certificate was given for an enrolment token, as far as is known. It is what that token is
// allowed to be.
func (c *Credential) MatchesToken(token string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tokenHash == nil || bytes.Equal(c.tokenHash, hashToken(token))
}

func hashToken(token string) []byte {
	sum := sha256.Sum256([]byte(token))
	return sum[:]
}

// Due is when the next certificate should be asked for; zero: at once.
func (c *Credential) RenewAt() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.chain) == 0 {
		return time.Time{}
	}
	return c.renewAt
}

// Request makes the request for the next certificate; former is the one before, which may have expired, or nil. The key
// is made, or found where it is kept, and kept before anybody hears of it: what is enrolled must never be lost between
// the two.
func (c *Credential) CreateCSR(ctx context.Context) (request, previous []byte, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.loadOrCreateKey(ctx); err != nil {
		return nil, nil, err
	}
	if len(c.chain) > 0 {
		previous = c.chain[0]
	}
	request, err = x509.CreateCertificateRequest(rand.Reader,
		&x509.CertificateRequest{Subject: pkix.Name{CommonName: c.agentName}}, c.key)
	return request, previous, err
}

// load finds or makes the key. The lock is held.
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
		// Replicas that share the place agree on the key of the first.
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
		// Its times are by the bridge's clock; a clock that is wrong here only makes the next one come early.
		lifetime := stored.Leaf.NotAfter.Sub(stored.Leaf.NotBefore)
		c.chain, c.expiresAt, c.renewAt = stored.Certificate, stored.Leaf.NotAfter,
			stored.Leaf.NotAfter.Add(-lifetime/3)
		for block, rest := pem.Decode(pemData); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == tokenHashPEMType {
				c.tokenHash = block.Bytes
			}
		}
	}
	return nil
}

// Load reads what is kept, so that it can be shown before anything is asked for.
func (c *Credential) Load(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.store == nil {
		return nil
	}
	return c.loadOrCreateKey(ctx)
}

// Drop forgets the certificate, not the key: bridges did not take it.
func (c *Credential) DropCertificate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.chain = nil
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

// Accept takes a certificate that the bridge made for the request and the token. Times are spans, so that this
// machine's clock may be wrong.
func (c *Credential) SetCertificate(ctx context.Context, now time.Time, token string, chain [][]byte, lifetime,
	renewAfter time.Duration) error {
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
	c.chain, c.expiresAt, c.renewAt, c.tokenHash = chain, now.Add(lifetime), now.Add(min(renewAfter, lifetime)),
		hashToken(token)
	if c.store == nil {
		return nil
	}
	pemData, err := encodeKey(c.key)
	if err != nil {
		return err
	}
	for _, der := range chain {
		pemData = append(pemData, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	pemData = append(pemData, pem.EncodeToMemory(&pem.Block{Type: tokenHashPEMType, Bytes: c.tokenHash})...)
	if err := c.store.Save(ctx, pemData); err != nil {
		return fmt.Errorf("%s: %w", c.store, err)
	}
	return nil
}
