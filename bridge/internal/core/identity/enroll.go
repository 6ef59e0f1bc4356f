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

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/proof"
)

const (
	// agentCertificateTTL is the lifetime of an agent's certificate.
	agentCertificateTTL = 24 * time.Hour
	// agentURIHost is the host of the URI in an agent's certificate, "fairlead://agent/TOKEN-ID". Plugin certificates
	// use pluginURIHost, and bridge certificates use peerURIHost.
	agentURIHost, pluginURIHost = "agent", "plugin"
	// minRSABits is the minimum size of an RSA key.
	minRSABits = 2048
)

// EnrollRequest is an agent's request for a certificate.
type EnrollRequest struct {
	// Token may be empty when the request renews Certificate.
	Token string
	// CSR is a DER-encoded PKCS #10 request. Its signature proves possession of the key.
	CSR []byte
	// Certificate is the DER-encoded certificate that the CA previously issued to the agent, if any.
	Certificate []byte
	// PersistsCertificate is true if the agent keeps its key and certificate across restarts.
	PersistsCertificate bool
	// AgentName is the agent's display name.
	AgentName string
}

// EnrollResult is the outcome of a successful enrollment.
type EnrollResult struct {
	Identity     Identity
	Certificates [][]byte
	Lifetime     time.Duration
	// TokenRejection is why the token was rejected, if the previous certificate was renewed instead.
	TokenRejection string
}

// errCertificateNotPersisted rejects a limited-use token if the agent does not persist its certificate. Such an agent
// would use up another enrollment on every restart.
var errCertificateNotPersisted = errors.New(
	"cannot enroll with a token that has limited uses, because the agent does not persist its certificate across restarts; " +
		"set clouddriver.auth.certificateFile or certificateSecret, or use a token created without --uses")

// Enroll issues a certificate in exchange for a token, or for a previous certificate with the same key.
func (a *AgentAuthenticator) Enroll(ctx context.Context, e EnrollRequest) (EnrollResult, error) {
	authority := a.cfg.Authority()
	if authority == nil {
		return EnrollResult{}, fmt.Errorf("%w: the bridge is still starting", ErrUnavailable)
	}
	request, err := parseCSR(e.CSR)
	if err != nil {
		return EnrollResult{}, &AuthError{Reason: err.Error(), MalformedRequest: true}
	}
	key := sha256.Sum256(request.RawSubjectPublicKeyInfo)
	// Check the certificate first, because that records its key again if a database restore has removed it.
	id, renewalErr := a.authenticateRenewal(ctx, authority, e, request)
	var tokenRejection string
	if err = renewalErr; e.Token != "" {
		renewed := id
		id, err = a.cfg.Tokens.Redeem(ctx, e.Token, key, e.PersistsCertificate, e.AgentName)
		// If the token is expired or used up, keep the identity of the existing certificate. An outdated manifest may
		// have been applied over a working agent.
		if r := (*AuthError)(nil); errors.As(err, &r) && r.enrollmentClosed && renewalErr == nil {
			id, tokenRejection, err = renewed, r.Reason, nil
		}
	}
	if err != nil {
		return EnrollResult{}, err
	}
	keys, err := a.cfg.Tokens.loadKeys(ctx, id.TokenID)
	if err != nil {
		return EnrollResult{}, err
	}
	enrollment := store.TokenKey{TokenID: id.TokenID}
	if i := indexOfKey(keys, key[:]); i >= 0 {
		enrollment = keys[i]
	}
	der, err := authority.issueAgentCertificate(enrollment, request.PublicKey, time.Now())
	if err != nil {
		return EnrollResult{}, fmt.Errorf("cannot issue agent certificate: %w", err)
	}
	return EnrollResult{Identity: id, Certificates: [][]byte{der, authority.certificate.Raw},
		Lifetime: agentCertificateTTL, TokenRejection: tokenRejection}, nil
}

// authenticateRenewal authenticates a renewal request by the agent's previous certificate. The built-in CA must have
// issued that certificate, and its key must match the request. Expired certificates are accepted, because an agent may
// have been offline for a long time. Access can still be withdrawn by revoking the token.
func (a *AgentAuthenticator) authenticateRenewal(ctx context.Context, authority *Authority, e EnrollRequest,
	request *x509.CertificateRequest) (Identity, error) {
	if len(e.Certificate) == 0 {
		return Identity{}, ErrUnauthenticated
	}
	c, err := x509.ParseCertificate(e.Certificate)
	if err != nil {
		return Identity{}, authErrorf("cannot parse the certificate to renew: %v", err)
	}
	tokenID, err := authority.verifyClientCertificate(c, agentURIHost, c.NotBefore.Add(time.Second))
	if err != nil {
		return Identity{}, authErrorf("cannot verify the certificate to renew: %v", err)
	}
	if string(c.RawSubjectPublicKeyInfo) != string(request.RawSubjectPublicKeyInfo) {
		return Identity{}, authErrorf("the certificate to renew does not match the key in the signing request")
	}
	id, err := a.cfg.Tokens.AgentIdentity(ctx, tokenID)
	if err != nil {
		return Identity{}, err
	}
	key := keyOfCertificate(c, tokenID)
	key.Agent = truncate.Bytes(e.AgentName, 255)
	if err := a.cfg.Tokens.restoreKey(ctx, key); err != nil {
		return Identity{}, err
	}
	_, err = a.cfg.Tokens.checkKey(key)
	return id, err
}

// maxCSRBytes limits how much input from unauthenticated callers is parsed.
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
	// Check the signature last, because its cost grows with the square of the key size.
	if err := request.CheckSignature(); err != nil {
		return nil, errors.New("csr: the signature does not match the public key")
	}
	return request, nil
}

// issueAgentCertificate issues a certificate for an agent's public key.
func (a *Authority) issueAgentCertificate(enrollment store.TokenKey, key any, now time.Time) ([]byte, error) {
	uri := clientURI(agentURIHost, enrollment.TokenID)
	if enrollment.EnrolledAt != 0 {
		uri.RawQuery = fmt.Sprint(enrolledAtParameter, "=", enrollment.EnrolledAt)
	}
	return a.issueClientCertificate(uri, key, agentCertificateTTL, now)
}

func clientURI(kind, tokenID string) *url.URL {
	return &url.URL{Scheme: uriScheme, Host: kind, Path: "/" + tokenID}
}

// issueClientCertificate issues a certificate for the public key of an agent or a plugin. The certificate names only
// the token in uri, and ignores any names in the signing request. The token's permissions are looked up each time the
// certificate is used.
func (a *Authority) issueClientCertificate(uri *url.URL, key any, ttl time.Duration, now time.Time) ([]byte, error) {
	serial, err := newSerialNumber()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: "Fairlead " + uri.Host + ", token " + uri.Path[1:]},
		NotBefore:    now.Add(-clockSkewAllowance),
		NotAfter:     now.Add(ttl),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		URIs:         []*url.URL{uri},
	}
	return x509.CreateCertificate(rand.Reader, template, a.certificate, key, a.key)
}

// errNotIssuedByBuiltinCA means that another CA issued a certificate.
var errNotIssuedByBuiltinCA = errors.New("not issued by the built-in CA")

// verifyClientCertificate verifies a client certificate from the built-in CA and returns its token ID. The certificate
// must be of the given kind, either agentURIHost or pluginURIHost.
func (a *Authority) verifyClientCertificate(c *x509.Certificate, kind string, now time.Time) (tokenID string,
	err error) {
	if !slices.ContainsFunc(a.trustedCertificates(), func(ca *x509.Certificate) bool {
		return c.CheckSignatureFrom(ca) == nil
	}) {
		return "", errNotIssuedByBuiltinCA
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

// JoinCommand is the command that messages suggest for installing an agent or replacing its token.
const JoinCommand = "fairlead agent join --account NAME --enroll-within 1h"

// rejoinAdvice is the fix for an agent that can no longer enroll with its limited-use token.
const rejoinAdvice = `run "` + JoinCommand + `" and apply the output, or create a new token with ` +
	`"fairlead token create --accounts PATTERN --uses 1 --ttl 1h" and save it in the agent's clouddriver.auth.tokenFile`

// redemptionError returns the error for a failed token redemption, or nil if the token was redeemed.
func redemptionError(id string, r store.RedeemResult, uses int) error {
	switch r {
	case store.Redeemed:
		return nil
	case store.RedeemRevoked:
		return revokedTokenError(id)
	case store.RedeemExpired:
		return &AuthError{enrollmentClosed: true, Reason: fmt.Sprintf(
			"the enrollment token %s has expired, and this agent did not enroll in time; %s", id, rejoinAdvice)}
	case store.RedeemExhausted:
		return &AuthError{enrollmentClosed: true, Reason: fmt.Sprintf(
			"the enrollment token %s has reached its use limit of %d: another agent has already used it, "+
				"or this agent has lost its stored key; %s", id, uses, rejoinAdvice)}
	case store.RedeemRestored:
		return &AuthError{enrollmentClosed: true, Reason: fmt.Sprintf(
			"the enrollment token %s admits no new agent, because the database was restored after the token was created "+
				"and another agent may have used it; %s", id, rejoinAdvice)}
	}
	return ErrUnauthenticated
}
