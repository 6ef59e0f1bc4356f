// Package proof is how an agent and a bridge prove their certificates to each other inside a stream, for where
// something between them ends TLS and each sees the other's certificate no more.
//
// The agent begins with a nonce. The bridge answers with one of its own, the session's name and its certificate chain,
// and signs all of it: an agent that pins the bridges' CA knows then that a bridge speaks, whoever ends TLS. The agent
// signs both nonces, the session and the pin. So a proof is good once, for one session, at bridges of that CA: a bridge
// of another install that is shown one cannot use it elsewhere.
//
// What ends TLS sees the stream and has to be trusted with it; it never holds anything to open another one with.
//
// The package is pure but for randomness.
package proof

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/fairlead/fairlead/internal/limits"
)

// NonceBytes is the length of both nonces.
const NonceBytes = 32

// Metadata of the calls of fairlead.agent.v1 by which an agent shows who it is.
const (
	// TokenMetadata carries an enrolment token or a Kubernetes service-account token.
	TokenMetadata = "fairlead-token"
	// NonceMetadata asks for a challenge; its value is the agent's nonce in hex.
	NonceMetadata = "fairlead-nonce"
)

// NewNonce returns random bytes.
func NewNonce() []byte {
	nonce := make([]byte, NonceBytes)
	_, _ = rand.Read(nonce) // never fails (crypto/rand)
	return nonce
}

// Pin is what a CA is known by: "sha256:" and the hex SHA-256 of its SubjectPublicKeyInfo.
func Pin(c *x509.Certificate) string {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// Each message begins with words of its own, so that a signature for one purpose is never one for another.
const (
	challengePrefix = "fairlead bridge challenge v1"
	answerPrefix    = "fairlead agent proof v1"
)

// Challenge is what a bridge signs.
func Challenge(agentNonce, bridgeNonce []byte, session string) []byte {
	return encodeMessage(challengePrefix, agentNonce, bridgeNonce, []byte(session))
}

// Answer is what an agent signs. The pin is the one that it knows the bridges' CA by.
func Answer(agentNonce, bridgeNonce []byte, session, pin string) []byte {
	return encodeMessage(answerPrefix, agentNonce, bridgeNonce, []byte(session), []byte(pin))
}

// message joins fields with their lengths before them, so that no two lists of fields give the same bytes.
func encodeMessage(prefix string, fields ...[]byte) []byte {
	out := []byte(prefix)
	for _, f := range fields {
		out = binary.BigEndian.AppendUint32(out, uint32(len(f)))
		out = append(out, f...)
	}
	return out
}

// Sign signs a message with a certificate's key.
func Sign(key crypto.PrivateKey, message []byte) ([]byte, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("unsupported signing key type %T", key)
	}
	sum := sha256.Sum256(message)
	switch signer.Public().(type) {
	case ed25519.PublicKey:
		return signer.Sign(rand.Reader, message, crypto.Hash(0))
	case *rsa.PublicKey:
		return signer.Sign(rand.Reader, sum[:], &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash,
			Hash: crypto.SHA256})
	case *ecdsa.PublicKey:
		return signer.Sign(rand.Reader, sum[:], crypto.SHA256)
	}
	return nil, fmt.Errorf("unsupported signing key type %T", key)
}

// ErrSignature says that a signature is not that of the message by the key.
var ErrSignature = errors.New("invalid signature")

// Verify checks a signature that Sign made.
func Verify(c *x509.Certificate, message, signature []byte) error {
	sum := sha256.Sum256(message)
	var valid bool
	switch key := c.PublicKey.(type) {
	case ed25519.PublicKey:
		valid = ed25519.Verify(key, message, signature)
	case *rsa.PublicKey:
		valid = rsa.VerifyPSS(key, crypto.SHA256, sum[:], signature,
			&rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthEqualsHash, Hash: crypto.SHA256}) == nil
	case *ecdsa.PublicKey:
		valid = ecdsa.VerifyASN1(key, sum[:], signature)
	default:
		return fmt.Errorf("unsupported public key type %T", c.PublicKey)
	}
	if !valid {
		return ErrSignature
	}
	return nil
}

const (
	// maximumChain and maximumCertificate bound what a peer may show.
	maxChainLength      = limits.ChainCertificates
	maxCertificateBytes = limits.CertificateBytes
	// MaximumRSA is the largest RSA key of others that is used, in bits, as for crypto/tls: what a signature costs
	// grows with the square of it.
	MaximumRSA = limits.RSABits
)

// ParseChain reads certificates as frames carry them, at least one.
func ParseChain(raw [][]byte) ([]*x509.Certificate, error) {
	if len(raw) == 0 || len(raw) > maxChainLength {
		return nil, fmt.Errorf("got %d certificates, expected 1 to %d", len(raw), maxChainLength)
	}
	chain := make([]*x509.Certificate, 0, len(raw))
	for _, der := range raw {
		if len(der) > maxCertificateBytes {
			return nil, fmt.Errorf("certificate of %d bytes exceeds the limit of %d", len(der), maxCertificateBytes)
		}
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("certificate: %w", err)
		}
		if key, ok := c.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() > MaximumRSA {
			return nil, fmt.Errorf("certificate has an RSA key of %d bits, which exceeds the limit of %d", key.N.BitLen(),
				MaximumRSA)
		}
		chain = append(chain, c)
	}
	return chain, nil
}

// ErrPin says that a bridge shows another CA than the pinned one.
var ErrPin = errors.New("the bridge's CA does not match the pin")

// Pins are those of a text: several stand side by side, with commas or spaces between them, while one CA takes
// another's place.
func Pins(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// Pinned is the pin in a text by which a chain is known; "": none is.
func Pinned(chain []*x509.Certificate, pins string) string {
	trustedPins := Pins(pins)
	for _, c := range slices.Backward(chain) {
		if pin := Pin(c); slices.Contains(trustedPins, pin) {
			return pin
		}
	}
	return ""
}

// VerifyPinned accepts a bridge's chain whose last link is a pinned key: see Pins. name is what the first certificate
// must be for; "": the pin alone decides, for where a proxy's name is dialled and not the bridge's.
func VerifyPinned(chain []*x509.Certificate, pin, name string, now time.Time) error {
	if len(chain) == 0 {
		return errors.New("the bridge presented no certificate")
	}
	roots, intermediates, pinned, trustedPins := x509.NewCertPool(), x509.NewCertPool(), false, Pins(pin)
	for _, c := range chain {
		if slices.Contains(trustedPins, Pin(c)) {
			roots.AddCert(c)
			pinned = true
		} else {
			intermediates.AddCert(c)
		}
	}
	if !pinned {
		top := chain[len(chain)-1]
		if len(chain) == 1 && !top.IsCA {
			return fmt.Errorf("%w: the bridge presented its certificate without the CA certificate; "+
				"configure the bridge (agents.tls.caFile), or the proxy that terminates TLS, to send the full chain", ErrPin)
		}
		return fmt.Errorf("%w: the bridge presented %s, but clouddriver.tls.pin is %s; compare with `fairlead status` on the bridge",
			ErrPin, Pin(top), pin)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates, DNSName: name,
		CurrentTime: now})
	return err
}
