package identity

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/proof"
)

const (
	// agentLife is how long an agent's certificate is good for.
	agentLife = 24 * time.Hour
	// agentHost begins the URI in an agent's certificate, "fairlead://agent/TOKEN-ID", pluginHost that in a plugin's. A
	// bridge's has another (peerHost).
	agentHost, pluginHost = "agent", "plugin"
	// rsaMinimum is the fewest bits of an RSA key.
	rsaMinimum = 2048
)

// Enrolment is what an agent asks for.
type Enrolment struct {
	// Token may be empty when Certificate is renewed by its key.
	Token string
	// Request is the PKCS #10, DER, whose signature proves the key.
	Request []byte
	// Certificate is one that the authority gave before, DER, or empty.
	Certificate []byte
	// Kept: key and certificate outlive the agent's process.
	Kept bool
	// Agent is its name, for people.
	Agent string
}

// Enrolled is what it gets.
type Enrolled struct {
	Identity     Identity
	Certificates [][]byte
	Lifetime     time.Duration
}

// errNotKept says that a token for a number of agents is shown by one that would need it again at its next start.
var errNotKept = errors.New(
	"cannot enroll with a token that has limited uses, because the agent does not persist its certificate across restarts; " +
		"set clouddriver.auth.certificateFile or certificateSecret, or use a token created without --uses")

// Enrol exchanges a token, or a certificate that is renewed by its own key, for a new certificate.
func (a *Agents) Enrol(ctx context.Context, e Enrolment) (Enrolled, error) {
	authority := a.c.Authority()
	if authority == nil {
		return Enrolled{}, fmt.Errorf("%w: the bridge is still starting", ErrUnavailable)
	}
	request, err := parseRequest(e.Request)
	if err != nil {
		return Enrolled{}, &Refusal{Reason: err.Error(), Invalid: true}
	}
	key := sha256.Sum256(request.RawSubjectPublicKeyInfo)
	var id Identity
	if e.Token != "" {
		id, err = a.c.Tokens.Redeem(ctx, e.Token, key, e.Kept, e.Agent)
		// a restored database may have forgotten that the key came once
		if r := (*Refusal)(nil); errors.As(err, &r) && r.closed && len(e.Certificate) > 0 {
			if renewed, failed := a.renews(ctx, authority, e.Certificate, request); failed == nil {
				id, err = renewed, nil
			}
		}
	} else {
		id, err = a.renews(ctx, authority, e.Certificate, request)
	}
	if err != nil {
		return Enrolled{}, err
	}
	now := time.Now()
	der, err := authority.issueAgent(id.TokenID, request.PublicKey, now)
	if err != nil {
		return Enrolled{}, fmt.Errorf("cannot issue agent certificate: %w", err)
	}
	return Enrolled{Identity: id, Certificates: [][]byte{der, authority.certificate.Raw}, Lifetime: agentLife}, nil
}

// renews identifies by a certificate of the authority whose key signed the request. One that has expired is as good: an
// agent that was away for long still has its key, and its token can be revoked at any time.
func (a *Agents) renews(ctx context.Context, authority *Authority, der []byte,
	request *x509.CertificateRequest) (Identity, error) {
	if len(der) == 0 {
		return Identity{}, ErrUnauthenticated
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return Identity{}, refused("cannot parse the certificate to renew: %v", err)
	}
	tokenID, err := authority.holder(c, agentHost, c.NotBefore.Add(time.Second))
	if err != nil {
		return Identity{}, refused("cannot verify the certificate to renew: %v", err)
	}
	if string(c.RawSubjectPublicKeyInfo) != string(request.RawSubjectPublicKeyInfo) {
		return Identity{}, refused("the certificate to renew does not match the key in the signing request")
	}
	return a.c.Tokens.Behind(ctx, tokenID)
}

// maximumRequest bounds what strangers have a bridge look at.
const maximumRequest = limits.CertificateRequestBytes

func parseRequest(der []byte) (*x509.CertificateRequest, error) {
	if len(der) > maximumRequest {
		return nil, fmt.Errorf("csr: too large (%d bytes, maximum %d)", len(der), maximumRequest)
	}
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, errors.New("csr: not a valid certificate signing request (PKCS #10, DER)")
	}
	switch key := request.PublicKey.(type) {
	case *ecdsa.PublicKey, ed25519.PublicKey:
	case *rsa.PublicKey:
		if bits := key.N.BitLen(); bits < rsaMinimum || bits > proof.MaximumRSA {
			return nil, fmt.Errorf("csr: unsupported RSA key size of %d bits; must be between %d and %d", bits, rsaMinimum,
				proof.MaximumRSA)
		}
	default:
		return nil, fmt.Errorf("csr: unsupported key type %T", request.PublicKey)
	}
	// Only now: the time that a signature takes grows with the square of the key.
	if err := request.CheckSignature(); err != nil {
		return nil, errors.New("csr: the signature does not match the public key")
	}
	return request, nil
}

// issueAgent makes a certificate for an agent's key.
func (a *Authority) issueAgent(tokenID string, key any, now time.Time) ([]byte, error) {
	return a.issueClient(agentHost, tokenID, key, agentLife, now)
}

// issueClient makes a certificate for the key of an agent or a plugin. Whatever its request asks for, it says only
// which token is behind it: what the token allows is looked up when it is used.
func (a *Authority) issueClient(kind, tokenID string, key any, life time.Duration, now time.Time) ([]byte, error) {
	serial, err := serialNumber()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: "Fairlead " + kind + ", token " + tokenID},
		NotBefore:    now.Add(-backdate),
		NotAfter:     now.Add(life),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		URIs:         []*url.URL{{Scheme: peerScheme, Host: kind, Path: "/" + tokenID}},
	}
	return x509.CreateCertificate(rand.Reader, template, a.certificate, key, a.key)
}

// errNotOurs says that the authority has not made a certificate.
var errNotOurs = errors.New("not issued by the built-in CA")

// holder returns the token behind a certificate of the authority, which must be that of an agent or a plugin, as kind
// says.
func (a *Authority) holder(c *x509.Certificate, kind string, now time.Time) (tokenID string, err error) {
	if !slices.ContainsFunc(a.known(), func(by *x509.Certificate) bool { return c.CheckSignatureFrom(by) == nil }) {
		return "", errNotOurs
	}
	if _, err := c.Verify(x509.VerifyOptions{
		Roots:       a.pool(),
		CurrentTime: now,
		KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}); err != nil {
		return "", err
	}
	for _, uri := range c.URIs {
		if id, found := strings.CutPrefix(uri.Path, "/"); found && uri.Scheme == peerScheme && uri.Host == kind &&
			id != "" {
			return id, nil
		}
	}
	return "", fmt.Errorf("not issued to %s", article(kind))
}

func article(kind string) string {
	if kind == agentHost {
		return "an agent"
	}
	return `a plugin (see "fairlead plugin certificate")`
}

// redemption words why a token gave nothing.
func redemption(id string, r store.RedeemResult, uses int) error {
	switch r {
	case store.Redeemed:
		return nil
	case store.RedeemRevoked:
		return revokedToken(id)
	case store.RedeemExpired:
		return &Refusal{Reason: expiredToken(id).Error(), closed: true}
	case store.RedeemUsedUp:
		return &Refusal{closed: true,
			Reason: fmt.Sprintf(
				"the enrollment token %s has reached its use limit of %d; "+
					`create a new token with "fairlead token create --accounts PATTERN" and save it in the agent's clouddriver.auth.tokenFile`, id, uses)}
	}
	return ErrUnauthenticated
}
