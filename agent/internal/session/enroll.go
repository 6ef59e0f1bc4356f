package session

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/proof"
)

const (
	// challengeTimeout limits the authentication challenge and its response.
	challengeTimeout = 20 * time.Second
	// enrollTimeout limits an enrollment request.
	enrollTimeout = 20 * time.Second
	// renewRetryDelay is the delay after a failed renewal. Certificates are renewed hours before they expire.
	renewRetryDelay = time.Minute
	// tokenPollInterval is how often the agent checks whether its enrollment token has changed.
	tokenPollInterval = 5 * time.Second
	// tokenChangeDrainTimeout is how long running operations may keep a session open after the enrollment token has
	// changed.
	tokenChangeDrainTimeout = 10 * time.Minute
	// maxClockSkew is the clock difference between the agent and the bridge above which the agent logs a warning.
	// Certificates stay valid with a larger difference.
	maxClockSkew = 5 * time.Minute
)

// connCredentials are the credentials that the agent presents on one connection.
type connCredentials struct {
	// certificate is the client certificate, and may be nil. The agent proves that it holds the private key either in
	// the TLS handshake or by signing a challenge on the session stream.
	certificate *tls.Certificate
	// token is a service account token, or the enrollment token if certificates cannot be used.
	token string
	// nonce is a random value that asks the bridge to send an authentication challenge. It is nil if the agent presents
	// its certificate in the TLS handshake.
	nonce []byte
}

// usesInStreamProof reports whether the agent authenticates its certificate by signing a challenge on the session
// stream, instead of in the TLS handshake.
//
// It returns false if both TLS and the CA pin are absent, because the agent then cannot authenticate the bridge. In
// that mode, which the user must choose explicitly, the agent sends its enrollment token instead.
func (s *Session) usesInStreamProof() bool {
	return s.cfg.Trust.ProxyTerminatesTLS || s.cfg.Plaintext && s.cfg.Trust.CAPin != ""
}

func (s *Session) enrollmentToken() (string, error) {
	token, err := s.cfg.EnrollmentToken()
	if err != nil {
		return "", fmt.Errorf("enrollment token: %w", err)
	}
	s.lastToken.Store(&token)
	return token, nil
}

// credentialsForConnection returns the credentials for the next connection, and enrolls first if necessary.
func (s *Session) credentialsForConnection(ctx context.Context, address string) (connCredentials, error) {
	var creds connCredentials
	var err error
	switch {
	case s.cfg.ServiceAccountToken != nil:
		creds.token, err = s.cfg.ServiceAccountToken()
		return creds, err
	case s.cfg.ClientCert != nil:
		creds.certificate = s.cfg.ClientCert.Get()
	case s.cfg.Plaintext && s.cfg.Trust.CAPin == "":
		creds.token, err = s.enrollmentToken()
	default:
		if creds.certificate, err = s.ensureCertificate(ctx, address); err == nil {
			s.registerReplica(ctx)
		}
	}
	if err != nil {
		return creds, err
	}
	if creds.certificate != nil && s.usesInStreamProof() {
		creds.nonce = proof.NewNonce()
	}
	return creds, nil
}

// appendMetadata adds the credentials to the outgoing gRPC metadata of ctx.
func (creds connCredentials) appendMetadata(ctx context.Context) context.Context {
	if creds.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, proof.TokenMetadata, creds.token)
	}
	if creds.nonce != nil {
		ctx = metadata.AppendToOutgoingContext(ctx, proof.NonceMetadata, hex.EncodeToString(creds.nonce))
	}
	return ctx
}

// appendSessionMetadata adds the outgoing gRPC metadata of a Session stream to ctx.
func (s *Session) appendSessionMetadata(ctx context.Context, creds connCredentials) context.Context {
	if s.cfg.OwnAccountsOnly {
		ctx = metadata.AppendToOutgoingContext(ctx, "fairlead-dynamic-accounts", "false")
	}
	return creds.appendMetadata(ctx)
}

// ensureCertificate returns the certificate for the agent's enrollment token, enrolling or renewing if necessary. If
// renewal fails, it returns the current certificate for as long as that is valid.
func (s *Session) ensureCertificate(ctx context.Context, address string) (*tls.Certificate, error) {
	if err := s.cfg.Credential.Load(ctx); err != nil {
		return nil, err
	}
	current, due := s.cfg.Credential.Certificate(time.Now())
	if !due && !s.shouldSwitchToken(ctx) {
		return current, nil
	}
	err := s.enroll(ctx, address)
	if current == nil {
		if current, _ = s.cfg.Credential.Certificate(time.Now()); current == nil && err == nil {
			err = errors.New("the certificate that the bridge issued has already expired")
		}
	} else if err != nil {
		s.cfg.Log.Warn("cannot renew the agent certificate; the current certificate is still valid", "reason", explainError(err))
		err = nil
	}
	if err != nil {
		return nil, errors.New(explainError(err))
	}
	if next, _ := s.cfg.Credential.Certificate(time.Now()); next != nil {
		current = next
	}
	return current, nil
}

// hasTokenChanged reports whether the enrollment token differs from the token that the certificate was issued for. A
// new token may allow different accounts. An unreadable token counts as unchanged.
func (s *Session) hasTokenChanged() bool {
	token, err := s.cfg.EnrollmentToken()
	return err == nil && token != "" && !s.cfg.Credential.MatchesToken(token)
}

// shouldSwitchToken reports whether the agent should enroll with a changed token. A join token works with only one key,
// so the agent first makes sure that the store has its own. Another stored key belongs to a newer pod, and presenting
// that pod's token would either lock it out, or look like the use of a stolen token.
func (s *Session) shouldSwitchToken(ctx context.Context) bool {
	if !s.hasTokenChanged() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	_, err := s.cfg.Credential.RepairStore(ctx)
	return reasoncode.FromError(err) != reasoncode.Mismatch
}

// hasUntriedToken reports whether the enrollment token differs from the one that the agent used last.
func (s *Session) hasUntriedToken() bool {
	if s.cfg.EnrollmentToken == nil {
		return false
	}
	last := s.lastToken.Load()
	if last == nil {
		return s.hasTokenChanged() // The agent has used only a stored certificate.
	}
	token, err := s.cfg.EnrollmentToken()
	return err == nil && token != *last
}

// waitToReconnect waits for delay, which can be minutes after a rejection. It returns earlier if ctx is canceled, or if
// the enrollment token differs from that of the last attempt.
func (s *Session) waitToReconnect(ctx context.Context, delay time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, delay)
	defer cancel()
	for range wake.Every(ctx, tokenPollInterval) {
		if s.hasUntriedToken() {
			return
		}
	}
}

// enroll requests a new certificate from the bridge.
func (s *Session) enroll(ctx context.Context, address string) error {
	request, previous, err := s.cfg.Credential.CreateCSR(ctx)
	if err != nil {
		return err
	}
	token, err := s.enrollmentToken()
	if err != nil {
		return err
	}
	conn, err := s.dialer.dial(address, nil)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	start := time.Now()
	response, err := agentv1.NewAgentServiceClient(conn).Enrol(connCredentials{token: token}.appendMetadata(ctx),
		&agentv1.EnrolRequest{
			Csr:         request,
			Certificate: previous,
			Kept:        s.cfg.Credential.IsPersistent(),
			Agent:       s.cfg.AgentInfo.GetName(),
		})
	if err != nil {
		// If the bridge rejected the token, discard the certificate only if it was issued for that token.
		if s.handleAuthError(err) && s.cfg.Credential.MatchesToken(token) {
			s.cfg.Credential.DropCertificate()
		}
		return err
	}
	setCertificate := s.cfg.Credential.SetCertificate
	if reason := response.GetTokenRejection(); reason != "" {
		setCertificate = s.cfg.Credential.SetFallbackCertificate
		s.cfg.Log.Error("the bridge rejected the enrollment token; keeping the previous identity", "reason", reason)
	}
	s.warnOnClockSkew(start, response.GetNowMs())
	lifetime, renewAfter := time.Duration(response.GetLifetimeMs())*time.Millisecond,
		time.Duration(response.GetRenewAfterMs())*time.Millisecond
	if err := setCertificate(ctx, time.Now(), token, response.GetCertificates(), lifetime, renewAfter); err != nil {
		return err
	}
	s.identityMonitor.renewalError.Store(nil)
	s.cfg.Log.Info("enrolled", "lifetime", lifetime.String(), "kept", s.cfg.Credential.IsPersistent())
	return nil
}

// warnOnClockSkew logs a warning if the local clock differs significantly from the bridge's, because certificates and
// tokens depend on the time.
func (s *Session) warnOnClockSkew(start time.Time, bridgeNowMs uint64) {
	now := time.Now()
	localTime := start.Add(now.Sub(start) / 2)
	if skew := time.UnixMilli(int64(bridgeNowMs)).Sub(localTime); bridgeNowMs != 0 && skew.Abs() > maxClockSkew {
		// The bridge read its clock at an unknown point during the call, so the skew is rounded to minutes.
		s.cfg.Log.Warn("clock skew between agent and bridge; certificates are rejected if the skew exceeds a few hours, "+
			"so synchronize the clocks with NTP",
			"here", localTime.UTC().Format(time.RFC3339), "bridge_ahead", skew.Round(time.Minute).String())
	}
}

// dropRejectedCredentials discards the certificate if err is an authentication error, so that the next attempt enrolls
// again. The bridges may have switched to a different CA.
func (s *Session) dropRejectedCredentials(err error) {
	if s.handleAuthError(err) {
		s.cfg.Credential.DropCertificate()
	}
}

// handleAuthError reports whether a bridge rejected the agent's credentials. It invalidates the cached proxy token
// after any authentication or authorization error.
func (s *Session) handleAuthError(err error) bool {
	if code := status.Code(err); code != codes.Unauthenticated && code != codes.PermissionDenied {
		return false
	}
	if s.cfg.ProxyTokenSource != nil {
		s.cfg.ProxyTokenSource.Invalidate()
	}
	// HTTP 401 or 403 from a proxy does not invalidate the certificate, which the agent may be unable to replace.
	proxyStatus, _ := httpStatus(status.Convert(err))
	return proxyStatus == 0
}

// answerChallenge verifies that the challenge on the session stream comes from a trusted bridge, and responds to it.
func (s *Session) answerChallenge(stream agentv1.AgentService_SessionClient, creds connCredentials) error {
	frame, err := stream.Recv()
	if err != nil {
		return err
	}
	c := frame.GetChallenge()
	if c == nil {
		return errors.New("the bridge did not send the requested authentication challenge")
	}
	chain, err := proof.ParseChain(c.GetCertificates())
	if err != nil {
		return fmt.Errorf("authentication challenge from the bridge: %w", err)
	}
	// Verify only the pin and not the host name, because any of several bridges may have sent the challenge.
	now, pin := s.cfg.Trust.now(), s.cfg.Trust.pin()
	if err := proof.VerifyPinned(chain, pin, "", now); err != nil {
		return explainClockSkew(err, chain[0], now)
	}
	if err := proof.Verify(chain[0], proof.Challenge(creds.nonce, c.GetNonce(), c.GetSession()),
		c.GetSignature()); err != nil {
		return fmt.Errorf("authentication challenge from the bridge: %w", err)
	}
	response := proof.ChallengeResponse(creds.nonce, c.GetNonce(), c.GetSession(), proof.Pinned(chain, pin))
	signature, err := proof.Sign(creds.certificate.PrivateKey, response)
	if err != nil {
		return err
	}
	return stream.Send(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Proof{Proof: &linkv1.Proof{Certificates: creds.certificate.Certificate,
			Signature: signature}}})
}

// runRenewLoop renews the certificate before it expires, until the connection closes.
//
// If the enrollment token changes, runRenewLoop enrolls again and closes the connection, because the session still has
// the previous token's permissions. It first waits for running operations, because the bridge treats the reconnected
// agent as a different process.
func (c *connection) runRenewLoop(address string) {
	s := c.session
	// switchedAt is when a certificate was issued for a changed token.
	var switchedAt, nextAttemptAt time.Time
	for idlePolls := 0; ; {
		now, tokenChanged := time.Now(), s.shouldSwitchToken(c.ctx)
		if (tokenChanged || !now.Before(s.cfg.Credential.RenewAt())) && !now.Before(nextAttemptAt) {
			nextAttemptAt = now.Add(renewRetryDelay)
			if err := s.enroll(c.ctx, address); err != nil && c.ctx.Err() == nil {
				s.cfg.Log.Warn("cannot renew the agent certificate; retrying", "reason", explainError(err))
				s.identityMonitor.renewalError.Store(new(explainError(err)))
			}
			if tokenChanged && !s.hasTokenChanged() {
				switchedAt = now
			}
		}
		if idlePolls++; len(s.Operations()) > 0 {
			idlePolls = 0
		}
		// Close the connection only after two polls without running operations, because the result of a finished
		// operation may still be in flight.
		if !switchedAt.IsZero() && (idlePolls > 1 || now.Sub(switchedAt) > tokenChangeDrainTimeout) {
			c.fail(errors.New("the enrollment token has changed"))
			return
		}
		if backoff.Sleep(c.ctx, tokenPollInterval) != nil {
			return
		}
	}
}

// bearerCredentials adds a token to each call, for a proxy between the agent and the bridge.
type bearerCredentials struct {
	source    BearerTokenSource
	plaintext bool
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (b bearerCredentials) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	token, err := b.source.Token(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return map[string]string{"authorization": "Bearer " + token}, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (b bearerCredentials) RequireTransportSecurity() bool { return !b.plaintext }
