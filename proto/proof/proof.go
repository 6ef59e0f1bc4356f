// Package proof implements mutual certificate authentication inside a stream. An agent and a bridge use it when a proxy
// terminates TLS and hides their certificates from each other.
//
// The agent sends a nonce. The bridge responds with its own nonce, the session name, its certificate chain and a
// signature over both nonces and the session. An agent that pins the bridge CA can therefore verify the bridge,
// regardless of who terminates TLS. The agent then signs both nonces, the session and the pin. A proof is thus valid
// once, for one session, and only with bridges of that CA. A bridge from another installation cannot replay it.
//
// The proxy can read the stream and must be trusted with its contents, but it never obtains credentials to open another
// stream.
//
// Apart from randomness, the package is pure.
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

// These gRPC metadata keys authenticate an agent in fairlead.agent.v1 calls.
const (
	// TokenMetadata carries an enrollment token or a Kubernetes service account token.
	TokenMetadata = "fairlead-token"
	// NonceMetadata requests a challenge. Its value is the agent's hex-encoded nonce.
	NonceMetadata = "fairlead-nonce"
)

// NewNonce returns NonceBytes random bytes.
func NewNonce() []byte {
	nonce := make([]byte, NonceBytes)
	_, _ = rand.Read(nonce) // never fails (crypto/rand)
	return nonce
}

// Pin returns a CA's fingerprint: "sha256:" followed by the hex-encoded SHA-256 of its SubjectPublicKeyInfo.
func Pin(c *x509.Certificate) string {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// Each message type has its own prefix, so that a signature for one purpose is never valid for another.
const (
	challengePrefix = "fairlead bridge challenge v1"
	responsePrefix  = "fairlead agent proof v1"
)

// Challenge returns the message that a bridge signs.
func Challenge(agentNonce, bridgeNonce []byte, session string) []byte {
	return encodeMessage(challengePrefix, agentNonce, bridgeNonce, []byte(session))
}

// ChallengeResponse returns the message that an agent signs. pin is the fingerprint (see Pin) of the bridge CA that the
// agent trusts.
func ChallengeResponse(agentNonce, bridgeNonce []byte, session, pin string) []byte {
	return encodeMessage(responsePrefix, agentNonce, bridgeNonce, []byte(session), []byte(pin))
}

// encodeMessage concatenates length-prefixed fields, so that different field lists never have the same encoding.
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

// ErrSignature means that a signature does not match the message and key.
var ErrSignature = errors.New("invalid signature")

// Verify checks a signature created by Sign.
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
	// maxChainLength and maxCertificateBytes limit the certificates that a peer may present.
	maxChainLength      = limits.ChainCertificates
	maxCertificateBytes = limits.CertificateBytes
	// MaximumRSA is the size limit, in bits, for a peer's RSA key. It matches crypto/tls, because the cost of verifying
	// a signature grows quadratically with the key size.
	MaximumRSA = limits.RSABits
)

// ParseChain parses the DER certificates from a frame. There must be at least one.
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

// ErrPin means that a bridge presented a CA that does not match the pin.
var ErrPin = errors.New("the bridge's CA does not match the pin")

// Pins splits a comma- or space-separated list of CA fingerprints (see Pin). An agent trusts several fingerprints while
// the CA is being rotated.
func Pins(text string) []string {
	return strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// AnyPin is what an agent that does not verify bridges reports in place of its pins.
const AnyPin = "*"

// Pinned returns the CA fingerprint from the list pins that matches a certificate in the chain, or "" if none matches.
func Pinned(chain []*x509.Certificate, pins string) string {
	trustedPins := Pins(pins)
	for _, c := range slices.Backward(chain) {
		if pin := Pin(c); slices.Contains(trustedPins, pin) {
			return pin
		}
	}
	return ""
}

// VerifyPinned verifies that a bridge's certificate chain leads to a pinned key. See Pins for the format of pin. The
// leaf certificate must be valid for name. If the agent connects through a proxy with another host name, pass an empty
// name to skip that check.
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
