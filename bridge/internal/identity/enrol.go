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
	agentCertificateTTL = 24 * time.Hour
	// agentHost begins the URI in an agent's certificate, "fairlead://agent/TOKEN-ID", pluginHost that in a plugin's. A
	// bridge's has another (peerHost).
	agentURIHost, pluginURIHost = "agent", "plugin"
	// rsaMinimum is the fewest bits of an RSA key.
	minRSABits = 2048
)

// Enrolment is what an agent asks for.
type EnrollRequest struct {
	// Token may be empty when Certificate is renewed by its key.
	Token string
	// Request is the PKCS #10, DER, whose signature proves the key.
	CSR []byte
	// Certificate is one that the authority gave before, DER, or empty.
	Certificate []byte
	// Kept: key and certificate outlive the agent's process.
	Persistent bool
	// Agent is its name, for people.
	Agent string
}

// Enrolled is what it gets.
type EnrollResult struct {
	Identity     Identity
	Certificates [][]byte
	Lifetime     time.Duration
}

// errNotKept says that a token for a number of agents is shown by one that would need it again at its next start.
var errNotPersistent = errors.New(
	"cannot enroll with a token that has limited uses, because the agent does not persist its certificate across restarts; " +
		"set clouddriver.auth.certificateFile or certificateSecret, or use a token created without --uses")

// Enrol exchanges a token, or a certificate that is renewed by its own key, for a new certificate.
func (a *AgentAuthenticator) Enroll(ctx context.Context, e EnrollRequest) (EnrollResult, error) {
	authority := a.cfg.Authority()
	if authority == nil {
		return EnrollResult{}, fmt.Errorf("%w: the bridge is still starting", ErrUnavailable)
	}
	request, err := parseCSR(e.CSR)
	if err != nil {
		return EnrollResult{}, &AuthError{Reason: err.Error(), Invalid: true}
	}
	key := sha256.Sum256(request.RawSubjectPublicKeyInfo)
	var id Identity
	if e.Token != "" {
		id, err = a.cfg.Tokens.Redeem(ctx, e.Token, key, e.Persistent, e.Agent)
		// a restored database may have forgotten that the key came once
		if r := (*AuthError)(nil); errors.As(err, &r) && r.enrollmentClosed && len(e.Certificate) > 0 {
			if renewed, renewErr := a.authenticateRenewal(ctx, authority, e.Certificate, request); renewErr == nil {
				id, err = renewed, nil
			}
		}
	} else {
		id, err = a.authenticateRenewal(ctx, authority, e.Certificate, request)
	}
	if err != nil {
		return EnrollResult{}, err
	}
	now := time.Now()
	der, err := authority.issueAgent(id.TokenID, request.PublicKey, now)
	if err != nil {
		return EnrollResult{}, fmt.Errorf("cannot issue agent certificate: %w", err)
	}
	return EnrollResult{Identity: id, Certificates: [][]byte{der, authority.certificate.Raw},
		Lifetime: agentCertificateTTL}, nil
}

// renews identifies by a certificate of the authority whose key signed the request. One that has expired is as good: an
// agent that was away for long still has its key, and its token can be revoked at any time.
func (a *AgentAuthenticator) authenticateRenewal(ctx context.Context, authority *Authority, der []byte,
	request *x509.CertificateRequest) (Identity, error) {
	if len(der) == 0 {
		return Identity{}, ErrUnauthenticated
	}
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return Identity{}, authErrorf("cannot parse the certificate to renew: %v", err)
	}
	tokenID, err := authority.verifyClient(c, agentURIHost, c.NotBefore.Add(time.Second))
	if err != nil {
		return Identity{}, authErrorf("cannot verify the certificate to renew: %v", err)
	}
	if string(c.RawSubjectPublicKeyInfo) != string(request.RawSubjectPublicKeyInfo) {
		return Identity{}, authErrorf("the certificate to renew does not match the key in the signing request")
	}
	return a.cfg.Tokens.AgentIdentity(ctx, tokenID)
}

// maximumRequest bounds what strangers have a bridge look at.
const maxCSRBytes = limits.CertificateRequestBytes

func parseCSR(der []byte) (*x509.CertificateRequest, error) {
	if len(der) > maxCSRBytes {
		return nil, fmt.Errorf("csr: too large (%d bytes, maximum %d)", len(der), maxCSRBytes)
	}
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, errors.New("csr: not a valid certificate signing request (PKCS #10, DER)")
	}
	switch key := request.PublicKey.(type) {
	case *ecdsa.PublicKey, ed25519.PublicKey:
	case *rsa.PublicKey:
		if bits := key.N.BitLen(); bits < minRSABits || bits > proof.MaximumRSA {
			return nil, fmt.Errorf("csr: unsupported RSA key size of %d bits; must be between %d and %d", bits, minRSABits,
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
	return a.issueClient(agentURIHost, tokenID, key, agentCertificateTTL, now)
}

// issueClient makes a certificate for the key of an agent or a plugin. Whatever its request asks for, it says only
// which token is behind it: what the token allows is looked up when it is used.
func (a *Authority) issueClient(kind, tokenID string, key any, ttl time.Duration, now time.Time) ([]byte, error) {
	serial, err := newSerialNumber()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: "Fairlead " + kind + ", token " + tokenID},
		NotBefore:    now.Add(-clockSkewAllowance),
		NotAfter:     now.Add(ttl),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		URIs:         []*url.URL{{Scheme: uriScheme, Host: kind, Path: "/" + tokenID}},
	}
	return x509.CreateCertificate(rand.Reader, template, a.certificate, key, a.key)
}

// errNotOurs says that the authority has not made a certificate.
var errForeignIssuer = errors.New("not issued by the built-in CA")

// holder returns the token behind a certificate of the authority, which must be that of an agent or a plugin, as kind
// says.
func (a *Authority) verifyClient(c *x509.Certificate, kind string, now time.Time) (tokenID string, err error) {
	if !slices.ContainsFunc(a.trustedCertificates(), func(ca *x509.Certificate) bool {
		return c.CheckSignatureFrom(ca) == nil
	}) {
		return "", errForeignIssuer
	}
	if _, err := c.Verify(x509.VerifyOptions{
		Roots:       a.certPool(),
		CurrentTime: now,
		KeyUsages:   []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}); err != nil {
		return "", err
	}
	for _, uri := range c.URIs {
		if id, found := strings.CutPrefix(uri.Path, "/"); found && uri.Scheme == uriScheme && uri.Host == kind &&
			id != "" {
			return id, nil
		}
	}
	return "", fmt.Errorf("not issued to %s", describeClientKind(kind))
}

func describeClientKind(kind string) string {
	if kind == agentURIHost {
		return "an agent"
	}
	return `a plugin (see "fairlead plugin certificate")`
}

// redemption words why a token gave nothing.
func redemptionError(id string, r store.RedeemResult, uses int) error {
	switch r {
	case store.Redeemed:
		return nil
	case store.RedeemRevoked:
		return revokedTokenError(id)
	case store.RedeemExpired:
		return &AuthError{Reason: expiredTokenError(id).Error(), enrollmentClosed: true}
	case store.RedeemUsedUp:
		return &AuthError{enrollmentClosed: true,
			Reason: fmt.Sprintf(
				"the enrollment token %s has reached its use limit of %d; "+
					`create a new token with "fairlead token create --accounts PATTERN" and save it in the agent's clouddriver.auth.tokenFile`, id, uses)}
	}
	return ErrUnauthenticated
}
